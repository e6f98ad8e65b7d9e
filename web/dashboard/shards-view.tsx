/** Shows where the shards of `hearsay/shards` run, and why some don't. */
import { computed, signal } from "@preact/signals";
import { useEffect } from "preact/hooks";
import type { ShardHostAnswer, ShardKeyAnswer, ShardSetAnswer, ShardsAnswer } from "../../src/operate/http/schemas.ts";
import { keyOf } from "../graph/picture.ts";
import { open } from "./action-client.ts";
import type { Endpoint } from "./endpoint.ts";
import { printableText } from "./escapes.ts";
import { counted, formatNumber, sentence } from "./format.ts";
import { Poller } from "./poller.ts";
import { useAnswer } from "./queues/use-answer.ts";
import { conditions, connection, nameOf } from "./state.ts";

const pace = { soonMs: 200, restMs: 2_000 };
/** The hosts of a set usually fail for one reason, so Incidents names only a few. Topics has all of them. */
const namedMax = 3;
/** As for `Shards.request`. */
const keyMaxLength = 1_024;

/** Undefined until they have been read. */
const sets = signal<readonly ShardSetAnswer[] | undefined>(undefined);
/** Why the latest request has failed. */
const failure = signal<string | undefined>(undefined);
/** The key whose host the operator looks for. */
const soughtKey = signal("");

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
  const matching = useShards(endpoint).filter(({ name }) => matches(name, wanted));
  return (
    <>
      <Failure />
      {matching.length === 0 ? null : <KeyFinder endpoint={endpoint} wanted={wanted} />}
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

/** Says which host of each set serves a key. The answer is read again and again, so it also shows a move. */
function KeyFinder(props: ShardsViewProps) {
  const key = soughtKey.value;
  return (
    <div class="key-finder">
      <label>
        Find the host of a key
        <input
          type="search"
          id="shard-key"
          placeholder="room-7"
          autocapitalize="off"
          autocomplete="off"
          spellcheck={false}
          maxLength={keyMaxLength}
          value={key}
          onInput={({ currentTarget }) => {
            soughtKey.value = currentTarget.value;
          }}
        />
      </label>
      <div role="status">{key === "" ? null : <KeyHosts {...props} sought={key} />}</div>
    </div>
  );
}

function KeyHosts({ endpoint, wanted, sought }: ShardsViewProps & { readonly sought: string }) {
  const { answer, failure } = useAnswer<ShardKeyAnswer>(endpoint, "shards/key", { key: sought }, pace.restMs);
  if (failure !== undefined) return <p class="bad">{sentence(printableText(failure.message))}</p>;
  // The answer for the previous key must not pass for that of this one.
  if (answer?.key !== sought) return <p>…</p>;
  const found = answer.sets.filter(({ name }) => matches(name, wanted));
  return (
    <>
      {found.map((set) => (
        <KeyHost key={set.name} {...set} />
      ))}
    </>
  );
}

function KeyHost({ name, shard, hosts }: ShardKeyAnswer["sets"][number]) {
  const isServed = hosts.some(({ state }) => state === "answering");
  return (
    <p class={isServed ? "" : "bad"}>
      {printableText(name)}: shard {shard}, {hosts.length === 0 ? "which runs on no host at the moment" : "on "}
      {hosts.map((host, index) => (
        <span key={keyOf(host.peer)}>
          {index === 0 ? null : " and "}
          <HostName host={host} />
        </span>
      ))}
      {isServed || hosts.length === 0 ? null : ", which does not answer"}
    </p>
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
      {printableText(nameOf(peer))}
    </button>
  );
}

function matches(name: string, wanted: string): boolean {
  return `hearsay/shards/${name}`.toLowerCase().includes(wanted);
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
  if (state === "silent" && listed === 0) return "It does not answer, and holds no shards.";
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
