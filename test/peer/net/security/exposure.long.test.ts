/** Without a secret, peers and seeds have nothing to do with other machines, unless that is meant. */
import { once } from "node:events";
import { connect } from "node:net";
import { afterEach, expect, test, vi } from "vitest";
import { createPeer, createSeed, type PeerOptions } from "../../../../src/index.ts";
import { likelyIp } from "../../../../src/peer/net/addresses/socket-address.ts";
import { createSecret } from "../../../../src/peer/net/security/secret.ts";
import { userSecret } from "../../../../src/peer/storage/user-secret.ts";
import { tempFolder } from "../../../support/cleanup.ts";
import { patienceMs } from "../../../support/patience.ts";
import { TestAuthority } from "./test-authority.ts";

const folder = tempFolder();
afterEach(() => void vi.unstubAllEnvs());

/** How others reach this machine. Linux answers to all of 127.0.0.0/8, so one without a network can be tested, too. */
const outerIp = likelyIp() === "127.0.0.1" ? "127.0.0.2" : likelyIp();

const refusal = (cause: string) => ({
  code: "bad-option",
  message: expect.stringMatching(
    new RegExp(
      `^${cause}, but no secret is set, .*same secret \\("npx --no hearsay secret" prints one\\), or set insecure: true to `,
    ),
  ),
});

/** Whether something answers there. */
async function isReached(ip: string, port: number): Promise<boolean> {
  const socket = connect(port, ip);
  try {
    await once(socket, "connect");
    return true;
  } catch {
    return false;
  } finally {
    socket.destroy();
  }
}

test.each<[string, PeerOptions, string]>([
  ["listens on all interfaces", { listen: { host: "0.0.0.0" } }, "other machines can reach 0.0.0.0"],
  ["listens on one that others reach", { listen: { host: "10.0.0.1" } }, "other machines can reach 10.0.0.1"],
  ["listens on an empty name, which is all", { listen: { host: "" } }, "other machines can reach all interfaces"],
  ["advertises an IP", { advertise: "10.0.0.1:80" }, "other machines are told to dial 10.0.0.1:80"],
  ["advertises a name", { advertise: "web.example" }, "other machines are told to dial web.example:\\d+"],
  ["has a far seed", { seeds: ["127.0.0.1:1", "10.0.0.1:80"] }, "10.0.0.1:80 may be another machine"],
  ["has a far peer", { peers: ["web-headless:7946"] }, "web-headless:7946 may be another machine"],
])("a peer without a secret is refused when it %s", async (_what, options, cause) => {
  const more = { joinTimeoutMs: 0 };
  await expect(createPeer({ ...options, ...more })).rejects.toMatchObject(refusal(cause));
  await expect(createPeer({ ...options, ...more, insecure: false })).rejects.toMatchObject(refusal(cause));
});

test("exposure without a secret is also refused for seeds, and when set by the environment", async () => {
  await expect(createSeed({ listen: { host: "::" } })).rejects.toMatchObject(refusal("other machines can reach ::"));
  for (const [name, value, cause] of [
    ["LISTEN", "0.0.0.0:0", "other machines can reach 0.0.0.0"],
    ["ADVERTISE", "10.0.0.1", "other machines are told to dial 10.0.0.1:\\d+"],
    ["SEEDS", "10.0.0.1:80", "10.0.0.1:80 may be another machine"],
    ["PEERS", "web:80", "web:80 may be another machine"],
  ] as const) {
    vi.stubEnv(`HEARSAY_${name}`, value);
    await expect(createPeer({ joinTimeoutMs: 0 })).rejects.toMatchObject(refusal(cause));
    if (name === "LISTEN") await expect(createSeed()).rejects.toMatchObject(refusal(cause));
    vi.unstubAllEnvs();
  }
});

test("without credentials, peers and seeds are reachable only from their own machine", async () => {
  await using seed = await createSeed();
  await using peer = await createPeer({ seeds: [seed.address] });
  expect(peer.address).toBe(`127.0.0.1:${peer.address.split(":")[1]}`);
  for (const port of [seed.port, Number(peer.address.split(":")[1])]) {
    expect([await isReached("127.0.0.1", port), await isReached(outerIp, port)]).toEqual([true, false]);
  }
});

test("without credentials, peers do not dial other machines, even if a seed lists some", async () => {
  const { secret } = await userSecret();
  await using seed = await createSeed();
  const seeds = [seed.address];
  // This address is reserved for documentation (RFC 5737), so no host has it.
  await using _other = await createPeer({ seeds, secret, listen: { host: "127.0.0.1" }, advertise: "203.0.113.1" });
  await using peer = await createPeer({ seeds, joinTimeoutMs: 0 });
  const refused = await new Promise((resolve) => peer.on("turned-away", resolve));
  expect(refused).toMatchObject({ remote: expect.stringMatching(/^203\.0\.113\.1:/), reason: "other-machine" });
});

test.each([
  ["insecure", () => ({ insecure: true })],
  ["a secret", () => ({ secret: createSecret() })],
  ["certificates", () => ({ tls: new TestAuthority(folder, "ours").issue("all") })],
  [
    "a secret in the environment",
    () => {
      vi.stubEnv("HEARSAY_SECRET", createSecret());
      return {};
    },
  ],
  [
    "certificates in the environment",
    () => {
      for (const [name, file] of Object.entries(new TestAuthority(folder, "variables").issue("all"))) {
        vi.stubEnv(`HEARSAY_TLS_${name.toUpperCase()}`, file);
      }
      return {};
    },
  ],
])(
  "with %s, peers listen on all interfaces, advertise what they are told to, and find each other",
  async (_what, make) => {
    const security = make();
    await using seed = await createSeed(security);
    const address = `${outerIp}:${seed.port}`;
    await using one = await createPeer({ ...security, seeds: [address], advertise: outerIp });
    const listen = { host: "0.0.0.0" };
    await using other = await createPeer({ ...security, peers: [one.address], listen, joinTimeoutMs: patienceMs });
    expect(one.address).toMatch(`${outerIp}:`);
    expect(other.neighbors()).toMatchObject([{ id: one.id }]);
    expect(await isReached(outerIp, seed.port)).toBe(true);
  },
);

test("a string for insecure is rejected, because 'false' would be truthy", async () => {
  const options = { insecure: "false" } as unknown as PeerOptions;
  const message = 'insecure must be true or false, not "false"';
  await expect(createPeer(options)).rejects.toMatchObject({ code: "bad-option", message });
});
