/** The work of `hearsay shards`. */
import { placementKey } from "../../../../durable/shards/placement.ts";
import { checkKey, publicName } from "../../../../durable/shards/protocol.ts";
import type { Peer } from "../../../../peer/api/peer.ts";
import { printable } from "../../../../peer/observe/format.ts";
import type { ShardHostAnswer, ShardSetAnswer } from "../../../http/schemas.ts";
import { locateKey, shardSetsOf } from "../../../http/shards.ts";
import { exitAlone, exitFine, exitTimeout } from "../../exit-codes.ts";
import { Failure, usageFailure } from "../../failure.ts";
import { type ObserverOptions, withObserver } from "../../observer.ts";
import { type Output, withProgress } from "../../terminal/output.ts";
import { tableLines } from "../../terminal/table.ts";

/** Prints the hosts of all sets, of one set, or of one key. Resolves with the exit code. */
export function printShards(
  name: string | undefined,
  key: string | undefined,
  options: ObserverOptions,
): Promise<number> {
  try {
    if (key !== undefined) checkKey(key);
  } catch (error) {
    throw usageFailure((error as Error).message);
  }
  return withObserver(options, "stopped before the hosts were known", async (peer, output) => {
    const all = await withProgress(output, "waiting for the list of hosts", readSets(peer, options.timeout));
    const sets = all.filter((set) => name === undefined || set.name === name);
    if (name !== undefined && sets.length === 0) {
      const others = all.length === 0 ? "" : `, but there are ${all.map((set) => JSON.stringify(set.name)).join(", ")}`;
      throw new Failure(`no process hosts the shards ${JSON.stringify(name)}${others}`, exitAlone);
    }
    if (key !== undefined) printKey(sets[0]!, key, output);
    else if (sets.length > 0) printSets(sets, output);
    else output.note("No process hosts shards");
    return exitFine;
  });
}

async function readSets(peer: Peer, timeoutMs: number): Promise<ShardSetAnswer[]> {
  const lists = peer.presence(publicName("*"));
  const signal = AbortSignal.timeout(timeoutMs);
  await lists.ready({ signal }).catch((error: unknown) => {
    throw signal.aborted ? new Failure("the list of hosts did not arrive in time", exitTimeout, error) : error;
  });
  const entries = lists
    .list()
    .filter(({ key }) => key === placementKey)
    .map((entry) => {
      const { id = null, address, tags, stableName } = entry.peer;
      const writer = { id, address, name: tags.name ?? stableName ?? null };
      return { map: entry.map, text: entry.text(), writer, isDead: false };
    });
  return shardSetsOf(entries, new Set(peer.peers({ where: { status: "suspect" } }).map(({ id = null }) => id)));
}

function printSets(sets: readonly ShardSetAnswer[], output: Output): void {
  const rows = [["name", "count", "host", "state", "shards"]];
  for (const { name, count, hosts } of sets)
    for (const host of hosts.toSorted((one, other) => one.peer.address.localeCompare(other.peer.address))) {
      rows.push([printable(name), String(count), labelOf(host), host.state, host.shards || "none"]);
      output.jsonLine({ name, count, ...fieldsOf(host), shards: host.shards });
      warnOfTrouble(name, host, output);
    }
  for (const line of tableLines(rows)) output.line(line);
}

function printKey(set: ShardSetAnswer, key: string, output: Output): void {
  const { name, count } = set;
  const { shard, hosts } = locateKey(set, key);
  const where = `${printable(JSON.stringify(key))} is in shard ${shard} of ${count}`;
  for (const host of hosts.length === 0 ? set.hosts : hosts) warnOfTrouble(name, host, output);
  if (hosts.length === 0) throw new Failure(`the key ${where}, which runs on no host at the moment`, exitAlone);
  for (const host of hosts) {
    output.line(`${where}, on ${labelOf(host)}${host.state === "answering" ? "" : ", which does not answer"}`);
    output.jsonLine({ name, count, key, shard, ...fieldsOf(host) });
  }
}

function warnOfTrouble(name: string, host: ShardHostAnswer, output: Output): void {
  if (host.trouble !== null) output.warning(printable(`${labelOf(host)}, a host of ${name}: ${host.trouble}`));
}

function labelOf({ peer: { name, address } }: ShardHostAnswer): string {
  return name === null ? address : `${printable(name)} (${address})`;
}

function fieldsOf({ peer, state, trouble }: ShardHostAnswer): object {
  return { peer: peer.address, id: peer.id, state, trouble };
}
