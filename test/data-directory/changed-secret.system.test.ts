/** A rolling restart in which the new process of a data directory has other credentials than the running one. */
import { copyFileSync } from "node:fs";
import { join } from "node:path";
import { expect, test } from "vitest";
import { createPeer, createSeed, type PeerOptions } from "../../src/index.ts";
import { createSecret } from "../../src/peer/net/security/secret.ts";
import { TestAuthority } from "../peer/net/security/test-authority.ts";
import { startTestPeer } from "../support/api/loopback.ts";
import { closedAtEnd, tempFolder } from "../support/cleanup.ts";

const listen = { host: "127.0.0.1" };
const [first, second] = [createSecret(), createSecret()];
const authorities = tempFolder();
const certificateOf = (authority: string) => new TestAuthority(authorities, authority).issue("peer");

/** Starts a seed with the credentials of a peer, and adds it to that peer's options. */
async function withSeed(options: PeerOptions): Promise<PeerOptions> {
  return { ...options, seeds: [closedAtEnd(await createSeed({ ...options, listen })).address] };
}

test.each<[string, PeerOptions, () => PeerOptions | Promise<PeerOptions>]>([
  ["a seed on loopback", {}, () => withSeed({})],
  ["a peer on loopback", {}, async () => ({ peers: [(await startTestPeer({})).address] })],
  ["a secret", {}, () => ({ secret: first })],
  ["a secret and a seed", {}, () => withSeed({ secret: first })],
  ["insecure", {}, () => ({ insecure: true })],
  ["another secret", { secret: first }, () => ({ secret: second })],
  ["a first secret that the old one does not accept yet", { secret: first }, () => ({ secret: [second, first] })],
  ["no secret that the old one still uses", { secret: [first, second] }, () => withSeed({ secret: second })],
  ["a certificate of another authority", { tls: certificateOf("old") }, () => ({ tls: certificateOf("new") })],
])("a process with %s is refused until the old one has stopped", async (_change, before, change) => {
  const dataDir = tempFolder();
  const old = await startTestPeer({ dataDir, listen, ...before });
  const after = { dataDir, listen, ...(await change()) };
  await expect(createPeer(after).then(closedAtEnd)).rejects.toMatchObject({
    code: "wrong-secret",
    message: expect.stringContaining("stop the running processes first"),
  });
  await old.drain();
  expect((await startTestPeer(after)).peers().map(({ id }) => id)).not.toContain(old.id);
});

test("with a copy of the directory's secret, a process that adds a seed joins the old one", async () => {
  const dataDir = tempFolder();
  const old = await startTestPeer({ dataDir });
  const file = join(tempFolder(), "secret");
  copyFileSync(join(dataDir, "secret"), file);
  const next = await startTestPeer({ dataDir, listen, ...(await withSeed({ secret: { file } })) });
  expect(next.neighbors()).toMatchObject([{ id: old.id }]);
});

test("a process joins the old one in the middle of a rotation", async () => {
  const dataDir = tempFolder();
  const old = await startTestPeer({ dataDir, listen, secret: [first, second] });
  expect((await startTestPeer({ dataDir, listen, secret: [second, first] })).neighbors()).toMatchObject([
    { id: old.id },
  ]);
});

test("a tool with the old secret does not keep the application from starting", async () => {
  const dataDir = tempFolder();
  await startTestPeer({ dataDir, observer: true });
  const next = await startTestPeer({ dataDir, ...(await withSeed({})) });
  expect(await next.once("storage")).toMatchObject({ code: "process-unreachable" });
});
