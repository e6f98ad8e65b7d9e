/** Turns the storage requests of all processes into what one deployment should do about a name. */
import type { Wish } from "../deployment/channel.ts";
import { compareHistories } from "../deployment/history.ts";
import { type Affiliation, areKin, type Host } from "../deployment/survey.ts";
import { mergedOptions, type Published, type QueueRequest } from "../queue/group/storage-requests.ts";

import type { Homes } from "./homes.ts";

/** What a directory knows when it judges a request. */
export interface WishContext {
  readonly own: Affiliation;
  /** The running replicas of all deployments, with this directory's. */
  readonly hosts: readonly Host[];
  isLocal(request: Published<object>): boolean;
  /** The services of the data directory of a process. Undefined if it has none. */
  servicesOf(request: Published<object>): readonly string[] | undefined;
  readonly homes: Pick<Homes, "mayCreate" | "needsClaim" | "waitOf">;
}

/** A process without a directory creates names in its service's deployment, else at dedicated replicas, else in the oldest. */
function isHomeOf(request: Published<QueueRequest>, { own, hosts, isLocal, servicesOf }: WishContext): boolean {
  // `store: false` leaves the queue to others, as if the process had no directory.
  const isDeclined = request.use === "declined";
  if (isLocal(request) && !isDeclined) return true;
  const services = isDeclined ? undefined : servicesOf(request);
  if (services !== undefined) return areKin({ services }, own);
  const rank = (host: Host): number => (host.services.includes(request.service ?? "") ? 0 : host.isDedicated ? 1 : 2);
  const byAge = ({ history: one, createdAt }: Host, other: Host): number =>
    one && other.history
      ? compareHistories(one, other.history)
      : Number(!one) - Number(!other.history) || createdAt - other.createdAt;
  const [home] = hosts.toSorted((one, other) => rank(one) - rank(other) || byAge(one, other));
  return home === undefined || areKin(home, own);
}

/** Undefined if no process has the name open. */
export function wishFor(
  name: string,
  requests: readonly Published<QueueRequest>[],
  context: WishContext,
): Wish | undefined {
  const open = requests.filter(({ use }) => use !== undefined);
  if (open.length === 0) return undefined;
  const local = open.filter(context.isLocal);
  // `store: false` keeps a queue out of a lone directory, unless another of its processes opens that queue normally.
  const isDeclined = local.length > 0 && local.every(({ use }) => use === "declined");
  const isAlone = context.hosts.filter((host) => areKin(host, context.own)).length <= 1;
  const { maxJobs, maxBytes, copies } = mergedOptions(open);
  const isWanted = !(isDeclined && isAlone) && open.some((one) => isHomeOf(one, context));
  return {
    limits: { maxJobs, maxBytes },
    copies,
    hasDefaultCopies: open.some((request) => request.copies === undefined),
    mayCreate: isWanted && context.homes.mayCreate(name),
    needsClaim: context.homes.needsClaim(name),
    localCopies: mergedOptions(local).copies,
    wait: isWanted ? context.homes.waitOf(name) : undefined,
  };
}
