/** A secret comes to a network at work, and another one takes its place: twenty processes, and a stream of messages that goes on. */
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { describe, expect, test } from "vitest";
import { createSecret } from "../../../src/net/security/secret.js";
import { tempFolder } from "../../support/cleanup.js";
import { freePort } from "../../support/ports.js";
import type { Sayings } from "../actor.js";
import { Actors, type Played } from "../actors.js";
import { lackingOf, untilAll, untilAllSay } from "../played.js";

const peers = 20;
const stream = { rate: 200, forMs: 600_000, payloadBytes: 256 };
/** Secret files are read again every five seconds. */
const readAgainMs = 7_000;

describe.runIf(process.env.HEARSAY_LONG)(`${peers} processes`, () => {
  const actors = new Actors("as processes");

  /** Ends the stream, and waits until these have heard all of it: in order, and without a gap. */
  async function heardAll(source: Played, streaming: ReturnType<Played["stream"]>, played: readonly Played[]) {
    await source.endStream();
    const { published, failed } = await streaming;
    expect(failed).toEqual({});
    const due = new Map([[source.id, published]]);
    const reports = await untilAll(played, (report) => lackingOf(report, due) === 0, "all of it has come");
    for (const { faults, gaps } of reports) expect({ faults, gaps }).toEqual({ faults: [], gaps: [] });
  }

  test("a secret is replaced while one process is stopped: nobody else is suspected, and no message is lost", async () => {
    const [old, next] = [createSecret(), createSecret()];
    const folder = tempFolder();
    const files = Array.from({ length: peers }, (_, index) => join(folder, `${index}.txt`));
    const write = (...lines: string[]) => {
      for (const file of files) writeFileSync(file, lines.join("\n"));
    };
    write(old);
    const played: Played[] = [];
    for (const file of files) {
      const one = await actors.start(
        played.slice(0, 3).map(({ address }) => address),
        { peer: { secret: { file } } },
      );
      await one.join();
      played.push(one);
    }
    const [source, ...others] = played as [Played, ...Played[]];
    const sleeper = others.pop()!;
    const awake = [source, ...others];
    const streaming = source.stream(stream);
    await sleep(1_000);

    write(old, next);
    await sleep(readAgainMs / 2);
    sleeper.signal("SIGSTOP");
    await sleep(readAgainMs);
    write(next, old);
    await sleep(readAgainMs);
    sleeper.signal("SIGCONT");
    const wokenAt = performance.now();
    const isBack = ({ peers }: Sayings) => peers.some(({ id, status }) => id === sleeper.id && status === "alive");
    await untilAllSay(awake, isBack, "the sleeper is back");
    const backMs = performance.now() - wokenAt;
    console.log(`back after ${Math.round(backMs)} ms`);
    expect(backMs).toBeLessThan(5_000);
    await sleep(readAgainMs);
    write(next);
    await sleep(readAgainMs);

    await heardAll(source, streaming, played);
    for (const { sayings } of await Promise.all(awake.map((one) => one.sayings()))) {
      expect(sayings.filter((saying) => /^(suspect|dead) /.test(saying) && !saying.endsWith(sleeper.address))).toEqual(
        [],
      );
    }
    const joining = (secret: string) => ({ peer: { secret, joinTimeoutMs: 3_000 } });
    await (await actors.start([source.address], joining(next))).join();
    await expect((await actors.start([source.address], joining(old))).join()).rejects.toThrow(/secret/);
  });

  test("a network without a secret gets one, in two rollouts: nobody dies, and no message is lost", async () => {
    const secret = createSecret();
    const played: Played[] = [];
    for (let index = 0; index < peers; index++) {
      const one = await actors.start(
        played.slice(0, 3).map(({ address }) => address),
        { port: await freePort() },
      );
      await one.join();
      played.push(one);
    }
    const ports = played.map(({ address }) => Number(new URL(`tcp://${address}`).port));
    const source = await actors.start(
      played.slice(0, 3).map(({ address }) => address),
      { peer: { secret, insecure: true } },
    );
    await source.join();
    // Late starters get the last 10,000 messages: on a slow machine the restarts take minutes.
    const streaming = source.stream({ ...stream, rate: 40 });
    for (const security of [{ secret, insecure: true }, { secret }]) {
      for (const [index, port] of ports.entries()) {
        await played[index]!.close();
        const others = [1, 2, 3].map((far) => played[(index + far) % peers]!.address);
        played[index] = await actors.start(others, { port, peer: security });
        await played[index]!.join();
      }
    }
    await heardAll(source, streaming, played);
    for (const { sayings } of await Promise.all([source, ...played].map((one) => one.sayings()))) {
      // Who closes its links may be dialed before its goodbye has come to all.
      const left = sayings.filter((saying) => saying.startsWith("leave ")).map((saying) => saying.slice(6));
      expect(sayings.filter((saying) => /^(suspect|dead) /.test(saying) && !left.includes(saying.slice(8)))).toEqual(
        [],
      );
      expect(sayings.filter((saying) => saying.startsWith("dead "))).toEqual([]);
    }
    await expect(
      (await actors.start([source.address], { peer: { joinTimeoutMs: 3_000 } })).join(),
    ).resolves.toBeUndefined();
    await expect((await actors.start([played[0]!.address], { peer: { joinTimeoutMs: 3_000 } })).join()).rejects.toThrow(
      /secret/,
    );
  });
});
