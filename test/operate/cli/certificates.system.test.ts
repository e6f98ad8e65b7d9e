import { expect, test } from "vitest";
import { TestAuthority } from "../../peer/net/security/test-authority.ts";
import { tempFolder } from "../../support/cleanup.ts";
import { Workshop } from "./running.ts";

const folder = tempFolder();
const workshop = new Workshop();

test("a seed with certificates answers a client with certificates from flags or variables, and refuses one without", async () => {
  const authority = new TestAuthority(folder, "ours");
  const own = authority.issue("seed");
  const options = ["--tls-cert", own.cert, "--tls-key", own.key, "--tls-ca", own.ca];
  const seed = await workshop.listening(["seed", "--port", "0", ...options]);
  const { cert, key, ca } = authority.issue("asker");
  const ask = async (words: readonly string[], variables: NodeJS.ProcessEnv = {}) => {
    const asker = workshop.run(["peers", "--seed", `127.0.0.1:${seed.port}`, ...words], "", variables);
    return { code: await asker.exit(), said: asker.stderr() };
  };
  const keyAndAuthority = { HEARSAY_TLS_KEY: key, HEARSAY_TLS_CA: ca };
  const answered = await ask(["--tls-cert", cert, "--tls-key", key, "--tls-ca", ca]);
  expect(answered.code).toBe(0);
  expect(await ask([], { HEARSAY_TLS_CERT: cert, ...keyAndAuthority })).toEqual(answered);
  expect(await ask(["--tls-cert", cert], keyAndAuthority)).toEqual(answered);
  const refused = await ask([]);
  expect(refused.code).toBe(9);
  expect(refused.said).toContain(
    "has another secret or certificate authority than this program, whose secret was generated",
  );
});
