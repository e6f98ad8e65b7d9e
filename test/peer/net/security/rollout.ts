/** Secrets change while a stream of messages goes on. The tests and bench/recovery.ts share these scenes. */
import { renameSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { expect } from "vitest";
import { authorityOf, createSecret } from "../../../../src/peer/net/security/secret.ts";
import { tempFolder } from "../../../support/cleanup.ts";
import { patienceMs } from "../../../support/patience.ts";
import { freePort } from "../../../support/ports.ts";
import type { Sayings } from "../actor.ts";
import type { Actors, Played } from "../actors.ts";
import { lackingOf, mayStall, untilAll, untilAllSay } from "../played.ts";

const stream = { rate: 200, forMs: 600_000, payloadBytes: 256 };

/** Starts a peer, which waits until it is accepted or refused. */
async function joinThrough(
  actors: Actors,
  { address }: Played,
  security: { secret?: string; insecure?: boolean },
): Promise<void> {
  await (await actors.start([address], { peer: { ...security, joinTimeoutMs: patienceMs } })).join();
}

/** Ends the stream, and waits until these peers have received all of it: in order, and without a gap. */
async function heardAll(source: Played, streaming: ReturnType<Played["stream"]>, played: readonly Played[]) {
  await source.endStream();
  const { published, failed } = await streaming;
  expect(failed).toEqual({});
  const due = new Map([[source.id, published]]);
  const reports = await untilAll(played, (report) => lackingOf(report, due) === 0, "all of it has come");
  for (const { faults, gaps } of reports) expect({ faults, gaps }).toEqual({ faults: [], gaps: [] });
}

/**
 * Replaces the secret while one process is stopped. Rejects if another one is declared dead, or a message is lost.
 *
 * @returns how long the stopped process took to come back, and how often the others were suspected
 */
export async function playRotation(actors: Actors, peers: number): Promise<{ backMs: number; suspicions: number }> {
  const [old, next] = [createSecret(), createSecret()];
  const folder = tempFolder();
  const files = Array.from({ length: peers }, (_, index) => join(folder, `${index}.txt`));
  const write = (...lines: string[]) => {
    for (const file of files) {
      // A peer must not read a file that is half written.
      writeFileSync(`${file}.new`, lines.join("\n"));
      renameSync(`${file}.new`, file);
    }
  };
  write(old);
  const played: Played[] = [];
  for (const file of files) {
    const one = await actors.start(
      played.slice(0, 3).map(({ address }) => address),
      { peer: { secret: { file }, ...(file !== files.at(-1) && mayStall) } },
    );
    await one.join();
    played.push(one);
  }
  const [source, ...others] = played as [Played, ...Played[]];
  const sleeper = others.pop()!;
  const awake = [source, ...others];
  const streaming = source.stream(stream);
  const rollOut = async (running: readonly Played[], ...lines: string[]) => {
    write(...lines);
    const due = await Promise.all(lines.map(async (line) => (await authorityOf(line)).fingerprint.slice(0, 8)));
    const isKnown = ({ peers }: Sayings) =>
      running.every((one) => peers.find(({ id }) => id === one.id)?.secrets?.join() === due.join());
    await untilAllSay(running, isKnown, "all have read their files");
  };
  const sleeperIs = (due: string) =>
    untilAllSay(
      awake,
      ({ peers }) => peers.some(({ id, status }) => id === sleeper.id && status === due),
      `the stopped peer is ${due}`,
    );
  await untilAll(played, ({ heard }) => heard > 0, "the stream has begun");

  sleeper.signal("SIGSTOP");
  await rollOut(awake, old, next);
  await rollOut(awake, next, old);
  await sleeperIs("dead");
  sleeper.signal("SIGCONT");
  const wokenAt = performance.now();
  await sleeperIs("alive");
  const backMs = performance.now() - wokenAt;
  await rollOut(played, next, old);
  await rollOut(played, next);

  await heardAll(source, streaming, played);
  const said = (await Promise.all(awake.map((one) => one.sayings()))).flatMap(({ sayings }) => sayings);
  const ofOthers = (type: string) => said.filter((one) => one.startsWith(type) && !one.endsWith(sleeper.address));
  expect(ofOthers("dead")).toEqual([]);
  await joinThrough(actors, source, { secret: next });
  await expect(joinThrough(actors, source, { secret: old })).rejects.toThrow(/secret/);
  return { backMs, suspicions: ofOthers("suspect").length };
}

/**
 * Gives a network its first secret, in two rolling restarts. Rejects if a peer is declared dead, or a message is lost.
 *
 * @returns how often running peers were suspected
 */
export async function playFirstSecret(actors: Actors, peers: number): Promise<number> {
  const secret = createSecret();
  const played: Played[] = [];
  for (let index = 0; index < peers; index++) {
    const one = await actors.start(
      played.slice(0, 3).map(({ address }) => address),
      { port: await freePort(), peer: { insecure: true, ...mayStall } },
    );
    await one.join();
    played.push(one);
  }
  const ports = played.map(({ address }) => Number(new URL(`tcp://${address}`).port));
  const source = await actors.start(
    played.slice(0, 3).map(({ address }) => address),
    { peer: { secret, insecure: true, ...mayStall } },
  );
  await source.join();
  // Late starters get the last 10,000 messages: on a slow machine the restarts take minutes.
  const streaming = source.stream({ ...stream, rate: 40 });
  for (const security of [{ secret, insecure: true }, { secret }]) {
    for (const [index, port] of ports.entries()) {
      await played[index]!.close();
      const others = [1, 2, 3].map((far) => played[(index + far) % peers]!.address);
      played[index] = await actors.start(others, { port, peer: { ...security, ...mayStall } });
      await played[index]!.join();
    }
  }
  await heardAll(source, streaming, played);
  let suspicions = 0;
  for (const { sayings } of await Promise.all([source, ...played].map((one) => one.sayings()))) {
    // A leaving peer may be dialed after it has closed its links, but before all peers have learned of its leave.
    const left = sayings.filter((saying) => saying.startsWith("leave ")).map((saying) => saying.slice(6));
    suspicions += sayings.filter((saying) => saying.startsWith("suspect ") && !left.includes(saying.slice(8))).length;
    expect(sayings.filter((saying) => saying.startsWith("dead "))).toEqual([]);
  }
  await joinThrough(actors, source, { insecure: true });
  await expect(joinThrough(actors, played[0]!, { insecure: true })).rejects.toThrow(/secret/);
  return suspicions;
}
