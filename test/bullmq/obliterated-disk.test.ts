/** A factory's folder that has missed the obliteration of its queue. */
import { expect, test } from "vitest";
import { serviceWorld } from "./services.js";

test.each([1, 2])(
  "a folder that crashed before an obliteration brings no job back, with copies: %i",
  async (copies) => {
    const { service, network, until } = await serviceWorld();
    const start = (disk: string) => service(disk, "ann", { copies });
    const [old, ...others] = [await start("old"), await start("a"), await start("b")];
    const before = others[0]!.queue("ann");
    await until(before.add("job", "old"));
    await network.advance(1_000);
    network.crash(old.peer);
    await network.advance(15_000);
    others.push(await start("c"));
    await until(before.obliterate().then(() => before.close()));
    await network.advance(5_000);
    expect(others.flatMap(({ disk }) => disk.folder.queues())).toEqual([]);
    const returned = await start("old");
    expect(await until(returned.queue("ann").getJobs())).toEqual([]);
  },
);
