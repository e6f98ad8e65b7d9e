import { expect, test } from "vitest";
import { createPeer } from "../../../src/index.ts";
import { directorySchema } from "../../../src/operate/http/schemas.ts";
import { queryDirectory } from "../../../src/peer/net/diagnostics/directory-query.ts";
import { plain } from "../../support/api/loopback.ts";
import { closedAtEnd } from "../../support/cleanup.ts";
import { json, peerScene } from "./endpoints.ts";

test("the log, the endpoint and a member list query say which process runs a task", async () => {
  const { first, get } = await peerScene({}, { insecure: true });
  const lines = [];
  const logger = { debug() {}, info: (line) => lines.push(line), warn() {}, error() {} };
  const worker = closedAtEnd(await createPeer({ ...plain, peers: [first.peer.address], logger }));
  const long = "é".repeat(127);
  for (const name of ["backup\u001b", long, `${long}!`]) worker.elect(name, () => {}, { atLeast: 1 });
  const entries = async () => directorySchema.parse(await json(await get("/api/v1/directory"))).peers;
  const cut = `${"é".repeat(100)}…`;
  await expect
    .poll(async () => (await entries()).flatMap(({ id, tasks }) => (tasks ? [[id, tasks]] : [])))
    .toEqual([[worker.id, ["backup\u001b", cut, cut]]]);
  expect(lines).toContain(`hearsay: Elected -- ${worker.address} (this process) runs "backup\\u001b"`);
  const answer = await queryDirectory({ address: first.peer.address, network: first.peer.network, timeoutMs: 60_000 });
  expect(answer.entries.find(({ id }) => id === worker.id).tags).toEqual({ "hearsay.tasks": `backup\u001b,${cut},+1` });
});

test("a member list query keeps an application's own tag hearsay.tasks", async () => {
  const tags = { "hearsay.tasks": "mine" };
  const peer = closedAtEnd(await createPeer({ ...plain, tags }));
  await new Promise((resolve) => peer.elect("backup", resolve));
  const answer = await queryDirectory({ address: peer.address, network: peer.network, timeoutMs: 60_000 });
  expect(answer.entries.find(({ id }) => id === peer.id).tags).toEqual(tags);
});
