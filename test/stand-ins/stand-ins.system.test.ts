import { writeFileSync } from "node:fs";
import { connect } from "node:net";
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import { beforeAll, describe, expect, test } from "vitest";
import { type Program, Programs } from "../interop/programs.ts";
import { Workshop } from "../operate/cli/running.ts";
import { patienceMs, until } from "../support/patience.ts";
import { freePorts } from "../support/ports.ts";

// They gossip until they are killed: on a busy machine the first is through before the last is up, otherwise.
const pace = { messages: 1_000, everyMs: 300, livenessMs: 300 };

describe("a network of stand-ins", () => {
  const programs = new Programs();
  const seeds: Program[] = [];
  const peers: Program[] = [];

  beforeAll(async () => {
    const ports = await freePorts(8);
    for (const port of ports.slice(0, 3)) seeds.push(await programs.seed("theirs", port));
    for (const port of ports.slice(3)) peers.push(await programs.peer("theirs", port, seeds, pace));
  });

  test("every peer hears gossip of others, each line beginning with its timestamp", async () => {
    for (const peer of peers) {
      const foreign = () =>
        peer
          .log()
          .filter((line) => /^\d+\.\d+:127\.0\.0\.1:\d+:GOSSIP\d+$/.test(line) && !line.includes(`:${peer.port}:`));
      await until(() => foreign().length >= 5, `${peer.port} hears gossip`);
      // Read once: the log grows meanwhile.
      const heard = foreign();
      expect(new Set(heard).size).toBe(heard.length);
    }
  });

  test("the seeds together list all five peers, and each list ends with the asker", async () => {
    const lists = await Promise.all(seeds.map(({ port }) => ask(port, "0.0.0.0:1")));
    for (const list of lists) expect(list).toMatch(/^(?:127\.0\.0\.1:\d+,)*127\.0\.0\.1:1$/);
    const listed = new Set(lists.flatMap((list) => list.split(",").slice(0, -1)));
    expect([...listed].sort()).toEqual(peers.map(({ address }) => address).sort());
  });

  test("a repeated registration is listed twice, and a concatenated one corrupts the list", async () => {
    const seed = seeds[0]!;
    await ask(seed.port, "0.0.0.0:2");
    expect(await ask(seed.port, "0.0.0.0:2")).toMatch(/127\.0\.0\.1:2,127\.0\.0\.1:2$/);
    expect(await ask(seed.port, "127.0.0.1:3127.0.0.1:3")).toMatch(/,127\.0\.0\.1:3127\.0\.0\.1$/);
    expect(seed.log()).toContain("Received Connection -- 127.0.0.1:2");
  });

  test("a liveness request is answered with its own timestamp and address", async () => {
    expect(await ask(peers[0]!.port, "Liveness Request:1700000000.25:10.0.0.9")).toBe(
      "Liveness Reply:1700000000.25:10.0.0.9:127.0.0.1",
    );
  });

  test("a message with three fields closes the connection, but the peer keeps running", async () => {
    expect(await ask(peers[0]!.port, "1700000000:127.0.0.1:Msg1")).toBe("");
    expect(await ask(peers[0]!.port, "Liveness Request:1:2")).toBe("Liveness Reply:1:2:127.0.0.1");
  });

  test("a peer that is killed is reported to the seeds, which drop it", async () => {
    const victim = peers[2]!;
    victim.child.kill("SIGKILL");
    const report = `Dead Node:${victim.address}:`;
    const told = () => seeds.filter((seed) => seed.log().some((line) => line.startsWith(report)));
    // Every reporter tells two seeds.
    await until(() => told().length >= 2, "the seeds hear of the death");
    for (const seed of told()) await until(() => seed.printed().join().includes(report), "the seed prints it as well");
    for (const seed of told()) expect((await ask(seed.port, "0.0.0.0:1")).split(",")).not.toContain(victim.address);
  });
});

test("the port is asked for on standard input, and a blank line in the config ends the peer", async () => {
  const [port] = await freePorts(1);
  const workshopOf = (kind: string) =>
    new Workshop(undefined, fileURLToPath(new URL(`./${kind}.mjs`, import.meta.url)));
  const seed = await workshopOf("seed").listening([], `${port}\n`);
  expect([seed.stdout(), seed.port]).toEqual([expect.stringMatching(/^Enter port number for seed: /), port]);
  const strict = workshopOf("peer");
  writeFileSync(join(strict.folder, "config.txt"), `127.0.0.1:${port}\n`);
  expect(await strict.run([], undefined, { STANDIN_PORT: "1" }).exit()).toBe(1);
});

/** Sends a message on a new connection. Returns the first chunk of the reply, or nothing if the other side closes. */
async function ask(port: number, text: string): Promise<string> {
  const socket = connect(port, "127.0.0.1", () => socket.write(text));
  try {
    return await new Promise((resolve, reject) => {
      socket.setTimeout(patienceMs, () => reject(new Error(`no answer to ${text}`)));
      socket.once("data", (chunk) => resolve(String(chunk)));
      socket.once("end", () => resolve(""));
      socket.once("error", reject);
    });
  } finally {
    socket.destroy();
  }
}
