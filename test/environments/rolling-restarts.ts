import { join } from "node:path";
import { expect, test } from "vitest";
import type { Report } from "../peer/net/actor.ts";
import { Actors, type Played } from "../peer/net/actors.ts";
import { untilAll, untilAllSay } from "../peer/net/played.ts";
import { tempFolder } from "../support/cleanup.ts";
import { freePort } from "../support/ports.ts";

const hourMs = 3_600_000;

/** Declares a test that restarts processes in turn while all publish. Every second restart follows a kill. */
export function testRollingRestarts({ processes, restarts, preset }): void {
  const actors = new Actors("as processes");

  test(`${restarts} rolling restarts of ${processes} processes lose no message of a stream, and no peer stays dead`, async () => {
    interface Place {
      one: Played;
      streaming: Promise<unknown>;
    }
    const folder = tempFolder();
    const rate = 10;
    // Retain messages for long enough that the last newcomer still gets the first one, even on a busy machine.
    const config = { history: { retainedMaxAgeMs: hourMs } };
    const addresses: string[] = [];
    const begin = async (index: number): Promise<Place> => {
      const address = addresses[index];
      // Avoid the ephemeral range, where an outgoing connection could take the port during a restart.
      const port = address === undefined ? await freePort() : Number(address.split(":")[1]);
      const others = addresses.filter((other) => other !== address);
      const identity = join(folder, `${index}.pem`);
      const one = await actors.start(others, { port, peer: { identity, preset, config } });
      addresses[index] = one.address;
      await one.join();
      // A killed process can't report how much it has published.
      const streaming = one.stream({ rate, forMs: hourMs, payloadBytes: 100 }).catch(() => undefined);
      return { one, streaming };
    };
    const places = [await begin(0)];
    places.push(...(await Promise.all(Array.from({ length: processes - 1 }, (_, index) => begin(index + 1)))));

    // A process that is killed before its first message has published nothing that could be missed.
    const livesHeard = (count: number) =>
      untilAll(
        places.map(({ one }) => one),
        ({ origins }) => origins.length === count,
        `${count} lives are heard`,
      );
    await livesHeard(processes);

    for (let restart = 0; restart < restarts; restart++) {
      const index = restart % processes;
      const { one, streaming } = places[index]!;
      if (restart % 2 === 0) await one.kill();
      else {
        await one.endStream();
        await streaming;
        await one.close();
        await one.kill();
      }
      places[index] = await begin(index);
      const all = places.map((place) => place.one);
      await untilAllSay(
        all,
        ({ peers }) => peers.filter(({ status }) => status === "alive" || status === "suspect").length === processes,
        "nobody is dead any more",
      );
      await livesHeard(processes + restart + 1);
    }

    const all = places.map(({ one }) => one);
    await Promise.all(all.map((one) => one.endStream()));
    await Promise.all(places.map(({ streaming }) => streaming));
    /** What was published: for each epoch of each peer, the highest sequence number that any peer received. */
    const lasts = new Map<string, number>();
    const hasAll = ({ origins, gaps }: Report) => {
      for (const { origin, last } of origins) lasts.set(origin, Math.max(last, lasts.get(origin) ?? 0));
      const lives = new Map(origins.map((one) => [one.origin, one.count]));
      for (const { origin, epoch, count } of gaps) {
        const life = `${origin}/${epoch}`;
        lives.set(life, (lives.get(life) ?? 0) + count);
      }
      return [...lasts].every(([life, last]) => lives.get(life) === last);
    };
    await untilAll(all, hasAll, "everybody has heard all, or was told");
    const reports = await untilAll(all, hasAll, "everybody has heard all, or was told");
    expect(lasts.size).toBe(processes + restarts);
    for (const { missed, gaps } of reports) expect(missed).toBe(gaps.reduce((sum, { count }) => sum + count, 0));
    // Only processes that were being restarted may have been declared dead.
    for (const { sayings } of await Promise.all(all.map((one) => one.sayings()))) {
      for (const address of addresses) {
        const deaths = sayings.filter((saying) => saying === `dead ${address}`).length;
        expect(deaths).toBeLessThanOrEqual(Math.ceil(restarts / processes));
      }
    }
  });
}
