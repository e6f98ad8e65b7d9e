import { execFile } from "node:child_process";
import { pathToFileURL } from "node:url";
import { promisify } from "node:util";
import { expect, test } from "vitest";
import { createPeer } from "../../src/index.ts";
import { patienceMs } from "../support/patience.ts";

const run = promisify(execFile);
const library = pathToFileURL("lib/index.js").href;

/** Runs a module, and returns what it prints. */
async function outputOf(code: string): Promise<string> {
  const options = { timeout: patienceMs, killSignal: "SIGKILL" } as const;
  const { stdout } = await run(process.execPath, ["--input-type=module", "--eval", code], options);
  return stdout;
}

test("a process exits while its seed and linked peers are open, if it has called unref on them", async () => {
  const code = `
    import { createPeer, createSeed } from "${library}";
    const listen = { host: "127.0.0.1" };
    const seed = await createSeed({ listen });
    const one = await createPeer({ listen, seeds: [seed.address] });
    const other = await createPeer({ listen, seeds: [seed.address] });
    await one.publish("news", "hello");
    for (const each of [seed, one, other]) each.unref();
    console.log(other.neighbors().length);`;
  expect(await outputOf(code)).toBe("1\n");
});

test("a peer can still leave gracefully after unref", async () => {
  await using stays = await createPeer({ listen: { host: "127.0.0.1" } });
  const ends: string[] = [];
  for (const type of ["dead", "leave"] as const) stays.on(type, () => ends.push(type));
  await outputOf(`
    import { createPeer } from "${library}";
    const peer = await createPeer({ listen: { host: "127.0.0.1" }, peers: ["${stays.address}"] });
    peer.unref();
    process.once("beforeExit", () => peer.close());`);
  await expect.poll(() => ends).toEqual(["leave"]);
});
