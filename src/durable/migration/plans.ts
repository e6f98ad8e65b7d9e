/**
 * Decides what becomes of each old name, and whether old directories may begin a deployment. Every directory decides by
 * the same rules from the same inventories.
 *
 * Two deployments may still see different majorities of one name's voters. So a directory *promises* its copy to one
 * deployment, and an import counts only promised copies. Two majorities share a directory, so only one of them imports.
 */
import type { FoundingWait } from "../deployment/status.ts";
import { areKin, type Host, Survey } from "../deployment/survey.ts";
import {
  type Choice,
  type Copy,
  choiceAmong,
  choose,
  isBinding,
  isCatalog,
  missingAmong,
  type Origin,
  originOf,
  ownVotersOf,
} from "./copies.ts";
import type { Inventory } from "./inventories.ts";

/** A copy, with the replica of its directory. */
export interface Found extends Copy {
  readonly host: Host;
}

/** What becomes of a name that a running directory has an old copy of. */
export type Plan =
  /** Without an origin, it was deleted or never began. */
  | { readonly state: "over"; readonly origin: Origin | undefined }
  | {
      readonly state: "open";
      readonly choice: Choice<Found>;
      /** Whether this replica's deployment is the one to import it. */
      readonly isOwn: boolean;
      /** The deployment that is, once that has begun. */
      readonly deployment: string | undefined;
    };

/** What a replica knows of the network. */
export interface Knowledge {
  readonly self: Host;
  /** All running replicas, with this one. */
  readonly hosts: readonly Host[];
  readonly inventories: ReadonlyMap<Host, Inventory>;
  /** The networks whose files may be imported. */
  readonly networks: readonly (string | undefined)[];
  /** The names that the replica's deployment has stored as waiting for old files. */
  readonly awaited: readonly string[];
}

/** The file of another network would bring that network's jobs into this one. A catalog has none. */
function copiesByName({ inventories, networks }: Knowledge): Map<string, Found[]> {
  const all = inventories.entries().flatMap(([host, { copies }]) =>
    copies.map((copy): Found => {
      if (copy.network === undefined || networks.includes(copy.network) || isCatalog(copy.name))
        return { ...copy, host };
      const network = JSON.stringify(copy.network);
      const error = `its file at ${host.address} belongs to the network ${network}: if that was renamed, pass adoptFrom: ${network}`;
      return { ...copy, host, kind: "unusable", error };
    }),
  );
  return Map.groupBy(all, ({ name }) => name);
}

/** The plan for each name of which a running directory has a copy. */
export function plansOf(knowledge: Knowledge): Map<string, Plan> {
  const { self, hosts, inventories } = knowledge;
  const all = [...inventories.values()];
  const tombstones = Map.groupBy(
    all.flatMap((one) => one.tombstones),
    ({ name }) => name,
  );
  const imported = Map.groupBy(
    all.flatMap((one) => one.imported),
    ([name]) => name,
  );
  const deployments = new Map(hosts.map((host) => [host, new Survey(hosts, host).history?.deployment]));
  const planOf = (name: string, found: readonly Found[]): Plan => {
    const choice = choose(found, tombstones.get(name) ?? []);
    // An obliteration says nothing about a later queue of the same name.
    const applies = ({ deployment, lineage }: Origin): boolean => deployment !== "" || lineage === choice?.list.lineage;
    const origin = imported.get(name)?.find(([, one]) => applies(one))?.[1];
    if (origin !== undefined || choice === undefined) return { state: "over", origin };
    if (choice.wait === undefined && choice.best!.isErased)
      return { state: "over", origin: originOf(choice.best, "", []) };
    const promises = Map.groupBy(
      choice.copies.flatMap(({ promisedTo }) => promisedTo ?? []),
      (id) => id,
    );
    const [promised] =
      [...promises.values()].sort((one, other) => other.length - one.length || (one[0]! < other[0]! ? -1 : 1))[0] ?? [];
    if (promised !== undefined)
      return { state: "open", choice, isOwn: promised === deployments.get(self), deployment: promised };
    const voters = ownVotersOf(choice.list);
    // Voters that have handed the name over and left may never return, and the copy that has taken it need not be a voter.
    const hasOwner = voters.some(({ isExcused }) => !isExcused || isBinding(choice.list));
    const home =
      voters.flatMap(({ id }) => choice.copies.find((copy) => copy.id === id) ?? [])[0] ??
      (hasOwner ? undefined : choice.best);
    // The only voter's file may be damaged, and have lost its ID.
    const host = (home ?? choice.copies.find(({ kind }) => kind === "damaged" && !isBinding(choice.list)))?.host;
    if (host !== undefined)
      return { state: "open", choice, isOwn: areKin(host, self), deployment: deployments.get(host) };
    const isOwn =
      voters.length === 0
        ? found.some((copy) => areKin(copy.host, self))
        : areKin({ services: voters[0]!.services ?? [] }, self);
    return { state: "open", choice, isOwn, deployment: undefined };
  };
  const names = copiesByName(knowledge)
    .entries()
    .filter(([name]) => !isCatalog(name));
  const plans = new Map(names.map(([name, found]) => [name, planOf(name, found)]));
  // The directories may have given up their copies before this replica has heard why.
  for (const name of knowledge.awaited)
    if (!plans.has(name) && (imported.has(name) || tombstones.has(name)))
      plans.set(name, { state: "over", origin: imported.get(name)?.[0]?.[1] });
  return plans;
}

/** What the copies that are promised to a deployment allow. */
export function promisedChoice({ copies, list }: Choice<Found>, deployment: string | undefined): Choice<Found> {
  return choiceAmong(
    copies.filter(({ promisedTo }) => promisedTo !== undefined && promisedTo === deployment),
    list,
  );
}

/**
 * Whether the directories of this replica's service may begin their deployment. They were one in 2.0, so a majority of its
 * voters shows that no other part of it is going on elsewhere. Votes that other services have lent show nothing.
 *
 * @returns undefined if the old files don't tell, so that the rule for a first start applies
 */
export function foundingOf(knowledge: Knowledge): "free" | FoundingWait | undefined {
  const { self, hosts, inventories } = knowledge;
  const isKin = ({ host }: Found): boolean => areKin(host, self);
  const tombstones = [...inventories.values()].flatMap((one) => one.tombstones);
  const choices = [...copiesByName(knowledge).values()].flatMap((found) => choose(found, tombstones) ?? []);
  const own = choices.filter(({ list, copies }) => {
    const voters = ownVotersOf(list);
    const hasVote = missingAmong(voters, copies.filter(isKin)).length < voters.length;
    return hasVote || (copies.some(isKin) && voters.some(({ services = [] }) => areKin({ services }, self)));
  });
  const binding = own.filter(({ list }) => isBinding(list));
  const catalogs = binding.filter(({ copies }) => isCatalog(copies[0]!.name));
  const counts = (catalogs.length > 0 ? catalogs : binding).map(({ list, copies }) => {
    const voters = ownVotersOf(list);
    return { voters, missing: missingAmong(voters, copies) };
  });
  if (counts.some(({ voters, missing }) => 2 * missing.length < voters.length)) return "free";
  const addresses = [...new Set(counts.flatMap(({ missing }) => missing.map(({ address }) => address)))].sort();
  const isCutOff =
    hosts.length === 1 && inventories.get(self)!.isOneOfSeveral && inventories.get(self)!.copies.length > 0;
  if (counts.length > 0 || isCutOff) return { cause: "upgrade", addresses };
  return own.some(({ wait }) => wait === undefined) ? "free" : undefined;
}
