import { expect, test } from "vitest";
import { createPeer } from "../../../src/index.ts";
import { directorySchema, overviewSchema } from "../../../src/operate/http/schemas.ts";
import { closedAtEnd } from "../../support/cleanup.ts";
import { json, peerScene } from "./endpoints.ts";

test("the member list and the overview show zones, and a metric counts the bytes for other zones", async () => {
  const { first, get } = await peerScene({}, { zone: "near" });
  const far = closedAtEnd(await createPeer({ zone: "far", peers: [first.peer.address] }));
  far.listen("file", () => {});
  await first.peer.ready({ atLeast: 3 });
  await first.peer.send(far.id, "file", new Uint8Array(100_000));
  const { peers: entries } = directorySchema.parse(await json(await get("/api/v1/directory")));
  expect(entries.map(({ zone }) => zone).sort()).toEqual(["far", "near", "near"]);
  const { peers } = overviewSchema.parse(await json(await get("/api/v1/overview")));
  expect(peers.map(({ tags }) => tags["hearsay.zoneName"]).sort()).toEqual(["far", "near", "near"]);
  const [, bytes] = /^hearsay_cross_zone_sent_bytes_total (\d+)$/m.exec(await (await get("/metrics")).text())!;
  expect(Number(bytes)).toBeGreaterThan(100_000);
});
