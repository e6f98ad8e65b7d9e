/** What users type: flags, variables, env files and keys. */
import { InvalidArgumentError } from "commander";
import * as fc from "fast-check";
import { expect, test } from "vitest";
import { parseEnvFile } from "../../../src/operate/cli/commands/doctor/env-file.ts";
import * as values from "../../../src/operate/cli/options/values.ts";
import { pemBlocks } from "../../../src/peer/net/security/pem.ts";
import { readListenPlace } from "../../../src/runtime/environment.ts";
import { mutatedBytes, mutatedText, unlessRefused } from "../../support/mutations.ts";
import { releasedFiles } from "../../support/released-files.ts";

const marks = [":", ".", "..", "-", "[", "]", "%", "/", "=", "#", ",", " ", "0", "e", "s", "ms", "::", "@"];
const places = ["7946", "10.0.0.1:7946", "[fe80::1]:80", "::ffff:1.2.3.4", "db.example.org:7946-7955", "localhost"];

test.each([
  ["an address", values.addressValue, places, String],
  ["an advertised address", values.advertiseValue, places, String],
  ["an interface", values.interfaceValue, places, String],
  ["an endpoint", values.endpointValue, [...places, "https://example.org:8443/hearsay"], String],
  ["a duration", values.durationValue(0, 2 ** 31), ["250ms", "1m30s", "1.5 h"], (ms) => `${ms}ms`],
  ["a latency", values.latencyValue, ["10ms..50ms", "1s"], ([least, most]) => `${least}ms..${most}ms`],
  ["a window", values.windowValue, ["9.5s..11s"], ([from, to]) => `${from}ms..${to}ms`],
  ["a list of counts", values.countsValue(1, 1_000), ["1, 20,300"], String],
  ["a tag", values.tagValues, ["zone=a", "__proto__=b"], (tags) => Object.entries(tags)[0].join("=")],
  ["a message", values.messageValue, ["3#12", "c38e92e5#12"], ({ origin, seq }) => `${origin}#${seq}`],
])("a flag with %s is refused, or its value can be written and read again", async (_what, parse, samples, write) => {
  await fc.assert(
    fc.property(mutatedText(samples, marks), (text) => {
      const value = unlessRefused(InvalidArgumentError, () => parse(text));
      if (value !== undefined) expect(parse(write(value))).toEqual(value);
    }),
  );
});

test("a place to listen on has valid ports in order", async () => {
  await fc.assert(
    fc.property(mutatedText(places, marks), (text) => {
      const { port = 0, lastPort = port } = readListenPlace(text) ?? {};
      expect(Number.isInteger(port) && port >= 0 && port <= lastPort && lastPort <= 65_535).toBe(true);
    }),
  );
});

test("each assignment of any env file has a line, and the value that Node.js reads", async () => {
  const sample = "# peers\nHEARSAY_SEEDS=a:1\r\nexport HEARSAY_SECRET='x\ny'\n\nHEARSAY_LISTEN = \"7946\" # port\n";
  const texts = mutatedText([sample], ["\n", "\r", "=", '"', "'", "`", "#", " ", "\ufeff", "export ", "__proto__"]);
  const files = fc.oneof(
    fc.tuple(texts, fc.constantFrom("utf8", "utf8", "utf16le")).map(([text, encoding]) => Buffer.from(text, encoding)),
    mutatedBytes(fc.constant(Buffer.from(sample))),
  );
  await fc.assert(
    fc.property(files, (bytes) => {
      const { variables, assignments } = parseEnvFile(bytes);
      for (const { name, line, actual } of assignments) {
        expect(line).toBeGreaterThan(0);
        expect(actual).toBe(Object.hasOwn(variables, name) ? variables[name] : undefined);
      }
    }),
  );
});

test("the blocks of any PEM text are in a form that is read as itself", async () => {
  const keys = releasedFiles(/identity\.pem$/).map(String);
  const pieces = ["-----", "-----BEGIN ", "-----END PRIVATE KEY-----", "\\n", "\r\n", " ", "=", keys[0]!];
  await fc.assert(
    fc.property(mutatedText(keys, pieces), (text) => {
      for (const block of pemBlocks(text)) {
        // Other content is not Base64, and the TLS library refuses it.
        if (/^-----[^\n]*\n[\w+/=\n]*-----END [^\n]*\n$/.test(block.text))
          expect(pemBlocks(block.text)).toEqual([block]);
      }
    }),
  );
});
