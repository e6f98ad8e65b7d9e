/** Secrets and tokens on the command line. */
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { expect, test } from "vitest";
import { createSecret } from "../../../../src/peer/net/security/secret.ts";
import { until, Workshop } from "../../../operate/cli/running.ts";

test("a running seed takes the new token of its file, and refuses the earlier one", async () => {
  const workshop = new Workshop();
  const [old, next] = [createSecret(), createSecret()];
  const file = join(workshop.folder, "token");
  writeFileSync(file, old);
  const seed = workshop.run(["seed", "--port", "0", "--http", "0", "--http-token-file", file]);
  const url = () => /(http:\S+)\n/.exec(seed.stderr())?.[1];
  await until(() => url() !== undefined, "it listens", seed);
  const statusWith = async (token: string) =>
    (await fetch(`${url()}metrics`, { method: "HEAD", headers: { Authorization: `Bearer ${token}` } })).status;
  expect([await statusWith(old), await statusWith(next)]).toEqual([200, 401]);
  writeFileSync(file, `\uFEFF${next}\r\n`, "utf16le");
  await expect.poll(() => statusWith(next), { interval: 250 }).toBe(200);
  expect(await statusWith(old)).toBe(401);
});

test.each(["--secret=", "--seed=", "--config=", "--secret-file=", "--identity="])(
  "the error for a secret after %s does not repeat it",
  async (flag) => {
    const secret = createSecret();
    const peer = new Workshop().run(["peer", flag + secret]);
    expect(await peer.exit()).toBeGreaterThan(0);
    expect(peer.stderr()).toMatch(/^error: /);
    expect(peer.stdout() + peer.stderr()).not.toContain(secret.slice(4, 24));
  },
);
