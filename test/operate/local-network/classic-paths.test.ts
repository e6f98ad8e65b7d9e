/** What a local network knows about the way of a classic message, and what it writes for a report. */
import { readFileSync, writeFileSync } from "node:fs";
import { createServer } from "node:net";
import { join } from "node:path";
import { expect, test } from "vitest";
import { overlayWriter } from "../../../src/operate/cli/commands/up/overlay-file.ts";
import { seedPortsOf } from "../../../src/operate/cli/commands/up/seed-ports.ts";
import type { NetworkEvent } from "../../../src/operate/local-network/events.ts";
import { LocalNetwork, type LocalNetworkOptions } from "../../../src/operate/local-network/local-network.ts";
import { closedAtEnd, tempFolder } from "../../support/cleanup.ts";
import { until } from "../../support/patience.ts";
import { freePorts, serve } from "../../support/ports.ts";

async function started(options: Partial<LocalNetworkOptions> = {}) {
  const events: NetworkEvent[] = [];
  const onEvent = (event: NetworkEvent) => events.push(event);
  const network = closedAtEnd(
    await LocalNetwork.start({ seeds: 1, peers: 8, dialect: "classic", onEvent, ...options }),
  );
  await until(() => network.connected, "all peers are linked");
  return { network, events };
}

test.each(["classic", "mixed"] as const)(
  "in a %s network, each hop of a message follows its sender's",
  async (dialect) => {
    const { network } = await started({ dialect });
    network.publish("p2");
    await until(() => network.counts().delivered === 7, "all have the message");
    const [origin, ...hops] = network.latestMessages(1)[0]!.hops;
    expect(origin).toMatchObject({ peer: "p2", from: null, round: 0 });
    const rounds = new Map([origin!, ...hops].map(({ peer, round }) => [peer, round]));
    expect(hops.map(({ round }) => round)).toEqual(hops.map(({ from }) => rounds.get(from!)! + 1));
  },
);

test("the texts, the Message List and the log agree on whom a message first came from", async () => {
  const logDir = tempFolder();
  const { network, events } = await started({ logDir });
  network.publish("p1");
  const copies = () => events.flatMap((event) => (event.type === "text" && event.kind === "gossip" ? [event] : []));
  await until(
    () => copies().filter(({ to }) => to === "p1").length > 0 && network.counts().delivered === 7,
    "it is back",
  );
  const fresh = copies().filter(({ outcome }) => outcome === "new");
  expect(fresh.map(({ to }) => to).sort()).toEqual(network.living().slice(1));
  const lists = fresh.map(({ to }) => network.peerNamed(to)!.peer.classic!.messageList(1).entries[0]!.from);
  expect(lists).toEqual(fresh.map(({ from }) => network.find(from)!.address));
  await network.close();
  for (const { from, to } of fresh) {
    const log = readFileSync(join(logDir, `peerlog_${network.find(to)!.address.split(":")[1]}.txt`), "utf8");
    expect(log.match(/^First from -- \S+/gm)).toEqual([`First from -- ${network.find(from)!.address}`]);
  }
});

test("the overlay is written as DOT, with each link once and a killed peer marked", async () => {
  const path = join(tempFolder(), "overlay.DOT");
  const write = overlayWriter(path);
  const { network } = await started({ peers: 3 });
  network.kill("p3");
  await until(() => network.links().length === 1, "the other two are linked");
  write(network);
  const [one, two, three] = network.peers().map(({ address }) => address);
  expect(readFileSync(path, "utf8").split("\n").slice(3)).toEqual([
    `  "p1" [label="p1\\n${one}"];`,
    `  "p2" [label="p2\\n${two}"];`,
    `  "p3" [label="p3 (killed)\\n${three}", style=dashed];`,
    '  "p1" -- "p2";',
    "}",
    "",
  ]);
});

test("a wrong name for the overlay is refused before the run, and an earlier file is kept until the end", () => {
  const folder = tempFolder();
  expect(() => overlayWriter(join(folder, "overlay.png"))).toThrow("must end with .dot, .gv or .json");
  expect(() => overlayWriter(join(folder, "missing", "overlay.json"))).toThrow("cannot write the overlay");
  writeFileSync(join(folder, "overlay.json"), "earlier");
  overlayWriter(join(folder, "overlay.json"));
  expect(readFileSync(join(folder, "overlay.json"), "utf8")).toBe("earlier");
});

test("listed seeds are used only if all are local and free, and otherwise the reason is named", async () => {
  const path = join(tempFolder(), "config.txt");
  const [free] = await freePorts(1);
  const taken = await serve(createServer());
  const withList = (text: string) => {
    writeFileSync(path, `127.0.0.1:${free}\n${text}`);
    return seedPortsOf(path);
  };
  expect((await seedPortsOf(path)).obstacle).toContain(path);
  expect(await withList(`localhost:${free}`)).toEqual({ ports: [free] });
  expect(await withList("10.0.0.1:5001")).toEqual({
    obstacle: `${path} names 10.0.0.1:5001, which is not on 127.0.0.1`,
  });
  expect(await withList(`127.0.0.1:${taken}`)).toEqual({ obstacle: `${path}: 127.0.0.1:${taken} is taken` });
  await expect(withList("nonsense")).rejects.toThrow("config.txt:2");
});

test("a seed whose listed port is taken at the last moment uses a free one", async () => {
  const taken = await serve(createServer());
  const { network, events } = await started({ peers: 2, seedPorts: [taken] });
  expect(network.seeds()[0]!.address).not.toBe(`127.0.0.1:${taken}`);
  expect(events[0]).toMatchObject({ type: "warning", source: "s1", line: expect.stringContaining("is taken") });
});
