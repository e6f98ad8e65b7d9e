/** Shows where the shards of `hearsay/shards` run, and why some don't. */
import { computed, signal } from "@preact/signals";
import { useEffect } from "preact/hooks";
import type { ShardHostAnswer, ShardSetAnswer, ShardsAnswer } from "../../src/operate/http/schemas.ts";
import { keyOf } from "../graph/picture.ts";
import { open } from "./action-client.ts";
import type { Endpoint } from "./endpoint.ts";
import { counted, formatNumber, sentence } from "./format.ts";
import { Poller } from "./poller.ts";
import { conditions, connection, nameOf } from "./state.ts";

const pace = { soonMs: 200, restMs: 2_000 };
/** The hosts of a set usually fail for one reason, so Incidents names only a few. Topics has all of them. */
const namedMax = 3;

/** Undefined until they have been read. */
const sets = signal<readonly ShardSetAnswer[] | undefined>(undefined);
/** Why the latest request has failed. */
const failure = signal<string | undefined>(undefined);

/** Whether all shards are known to be fine. Until they have been read, the page must not say that all is well. */
export const areShardsFine = computed(
  () => failure.value === undefined && sets.value?.every((set) => !hasTrouble(set)) === true,
);

interface ShardsViewProps {
  readonly endpoint: Endpoint;
  /** The search for topics, in lower case. A set is shown if its topic matches. */
  readonly wanted: string;
}

/** One table for each set of shards. */
export function ShardsView({ endpoint, wanted }: ShardsViewProps) {
  const matching = useShards(endpoint).filter(({ name }) => `hearsay/shards/${name}`.toLowerCase().includes(wanted));
  return (
    <>
      <Failure />
      {matching.map((set) => (
        <table key={set.name} class="shards" aria-label={`Shards of ${set.name}`}>
          <caption class={set.running === set.count ? "" : "bad"}>
            {set.name}: {runningText(set)}
          </caption>
          <thead>
            <tr>
              <th scope="col">Host</th>
              <th scope="col">Shards</th>
            </tr>
          </thead>
          <tbody>
            {set.hosts.map((host) => (
              <tr key={keyOf(host.peer)}>
                <th scope="row">
                  <HostName host={host} />
                </th>
                <td>
                  {isInTrouble(host) ? <p class="bad">{troubleText(host)}</p> : null}
                  {counted(host.listed, "shard")} <span>{host.shards.replaceAll(",", ", ")}</span>
                </td>
              </tr>
            ))}
          </tbody>
        </table>
      ))}
    </>
  );
}

/** The shards' part of the Incidents page. Shards that merely move have no cause to report, and are left out. */
export function ShardIncidents({ endpoint }: Pick<ShardsViewProps, "endpoint">) {
  const troubled = useShards(endpoint).filter(hasTrouble);
  if (troubled.length === 0) return <Failure />;
  return (
    <ul class="queue-troubles" aria-label="Shards in trouble">
      {troubled.map((set) => {
        const hosts = set.hosts.filter(isInTrouble);
        return (
          <li key={set.name}>
            <strong>
              The set “<a href="#/topics">{set.name}</a>” has {runningText(set)}
            </strong>{" "}
            <span class="still">ongoing</span>
            {hosts.slice(0, namedMax).map((host) => (
              <p key={keyOf(host.peer)}>
                <HostName host={host} />: {troubleText(host)}
              </p>
            ))}
            {hosts.length > namedMax ? <p>Topics lists {counted(hosts.length - namedMax, "more host")}.</p> : null}
          </li>
        );
      })}
    </ul>
  );
}

function Failure() {
  return failure.value === undefined ? null : (
    <p class="late" role="note">
      The shards can’t be read: {failure.value}
    </p>
  );
}

function HostName({ host: { peer } }: { readonly host: ShardHostAnswer }) {
  return (
    <button type="button" class="link" onClick={() => open(keyOf(peer))}>
      {nameOf(peer)}
    </button>
  );
}

function hasTrouble({ hosts }: ShardSetAnswer): boolean {
  return hosts.some(isInTrouble);
}

function isInTrouble({ state, trouble }: ShardHostAnswer): boolean {
  return state !== "answering" || trouble !== null;
}

function runningText({ count, running, hosts }: ShardSetAnswer): string {
  const answering = hosts.filter(({ state }) => state === "answering").length;
  return `${formatNumber(running)} of ${counted(count, "shard")} running on ${counted(answering, "host")}`;
}

function troubleText({ peer, state, listed, trouble }: ShardHostAnswer): string {
  if (state === "answering") return sentence(trouble!);
  if (state === "silent") return `It does not answer, and it holds ${counted(listed, "shard")}.`;
  const condition = conditions.value.get(peer.id ?? "");
  const how = condition === "frozen" || condition === "unreachable" ? `is ${condition}` : "was declared dead";
  return `It ${how}, and its shards have not all been taken over.`;
}

/** The endpoint asks all hosts, so the sets are read only while they are shown. */
function useShards(endpoint: Endpoint): readonly ShardSetAnswer[] {
  const isLive = connection.value.type === "live";
  useEffect(() => {
    const poller = new Poller(() => read(endpoint), pace);
    if (isLive) poller.start();
    return () => {
      poller.stop();
      // A view that opens later must not begin with old numbers.
      sets.value = failure.value = undefined;
    };
  }, [endpoint, isLive]);
  return sets.value ?? [];
}

async function read(endpoint: Endpoint): Promise<void> {
  if (document.visibilityState !== "visible") return;
  try {
    sets.value = (await endpoint.read<ShardsAnswer>("shards")).sets;
    failure.value = undefined;
  } catch (error) {
    sets.value = undefined;
    failure.value = (error as Error).message;
  }
}
