import { writeFileSync } from "node:fs";
import { createServer } from "node:net";
import { join } from "node:path";
import { afterAll, beforeAll, describe, expect, test } from "vitest";
import {
  advertiseValue,
  countValue,
  durationValue,
  interfaceValue,
  portValue,
} from "../../../src/operate/cli/options/values.ts";
import { zeroUnlessRead } from "../../support/exit-codes.ts";
import { refused } from "./refused.ts";
import { Workshop } from "./running.ts";

describe("a usage error prints one line on stderr, and has a documented exit code", () => {
  const workshop = new Workshop();
  const taken = createServer();
  let takenPort = 0;

  beforeAll(async () => {
    writeFileSync(join(workshop.folder, "empty.txt"), "# nobody\n\n");
    writeFileSync(join(workshop.folder, "far.txt"), "127.0.0.1:5001\n10.0.0.1:5001\n");
    writeFileSync(join(workshop.folder, "garbled.txt"), "127.0.0.1:5001\r\n\r\nthe other one\r\n");
    await new Promise<void>((resolve) => taken.listen(0, resolve));
    const address = taken.address();
    takenPort = typeof address === "object" && address !== null ? address.port : 0;
  });
  afterAll(() => {
    workshop.close();
    taken.close();
  });

  const run = async (words: readonly string[], input: string) => {
    const running = workshop.run(words, input);
    return zeroUnlessRead({ code: await running.exit(), stderr: running.stderr() }, words.join(" "), running.stderr());
  };
  /** The error for using other machines without a secret. It must name flags, and not the library's options. */
  const exposed = (cause: string) =>
    new RegExp(
      `^error: ${cause}, but no secret is set, .* --secret-file \\("npx --no hearsay secret" prints one\\), or --insecure if `,
    );
  // A case with an input, even an empty one, runs as a process. The others run in this one.
  const cases: readonly (readonly [args: string, code: number, line: RegExp, input?: string])[] = [
    ["pears", 2, /^error: unknown command 'pears' \(Did you mean peers\?\); see hearsay --help\n$/, ""],
    ["seed 5001 5002", 2, /too many arguments/],
    [
      "seed 5001 --port 5001",
      2,
      /^error: give the port either as an argument or with --port, not both; see hearsay seed/,
    ],
    [
      "peer 6001 --port 6002",
      2,
      /^error: give the port either as an argument or with --port, not both; see hearsay peer/,
    ],
    ["seed 65536", 2, /^error: "65536" is not a port: expected a number from 0/, "5001\n"],
    ["seed 127.0.0.1:5001", 2, /^error: "127\.0\.0\.1:5001" is not a port: give only the number, 5001\n/, ""],
    ["peer 127.0.0.1:5001", 2, /is not a port: give only the number .* a seed belongs in config\.txt or --seed\n/],
    ["up --ever 5s", 2, /unknown option '--ever' \(Did you mean --every\?\); see hearsay up --help/],
    ["seed --port 65536", 2, /A port is a number from 0/],
    ["peer --every 5", 2, /such as 250ms, 5s or 2m\. Did you mean 5s\?/],
    ["peer --dialect morse", 2, /Allowed choices are native, classic/],
    ["up --base-port 65530", 2, /needs ports up to 65540/, ""],
    ["seed", 2, /^error: there is no port number on standard input/, ""],
    ["seed", 2, /^error: "five" is not a port/, "five\n"],
    ["seed --port 0 --host 203.0.113.77 --insecure", 4, /this machine has no such address/],
    ["seed --port 0 --host 0.0.0.0", 2, exposed("other machines can reach 0.0.0.0")],
    ["peer --host ::", 2, exposed("other machines can reach ::")],
    ["peer --advertise 10.0.0.1:7946", 2, exposed("other machines are told to dial 10.0.0.1:7946")],
    ["peer --config far.txt", 2, exposed("10.0.0.1:5001 may be another machine")],
    ["publish news hello --seed seed.example:5001", 2, exposed("seed.example:5001 may be another machine")],
    ["subscribe --peer 10.0.0.1:6001", 2, exposed("10.0.0.1:6001 may be another machine")],
    ["peers --seed 127.0.0.1:1 10.0.0.1:6001", 2, exposed("10.0.0.1:6001 may be another machine")],
    ["peer --dialect classic --secret-file a.txt", 2, /^error: --secret-file works only with --dialect native; /],
    ["peer --liveness 5s", 2, /^error: --liveness works only with --dialect classic; see hearsay peer --help\n$/],
    ["peer --dialect classic --network a", 2, /^error: --network works only with --dialect native; /],
    [
      "peer --dialect classic --port 0 --seed 127.0.0.1:1 --advertise a.example:5",
      2,
      /advertise a\.example:5 without a port/,
    ],
    ["peer --seed 127.0.0.1", 2, /Expected ip:port/],
    ["peer --peer 0.0.0.0:6001", 2, /Expected ip:port/],
    [`peer --network ${"n".repeat(256)}`, 2, /A network's name has 1 to 255 bytes/],
    ["publish news", 2, /^error: there is nothing to publish: pass a message, - for standard input, or --lines\n$/],
    ["publish news hello", 2, /^error: no seed or peer is given/],
    ["publish news hello --lines", 2, /^error: --lines reads the messages from standard input: leave out the text\n$/],
    [`publish ${"t".repeat(256)} hello`, 2, /the topic has 256 bytes of UTF-8, and the limit is 255/],
    ["publish", 2, /missing required argument 'topic'; see hearsay publish --help/],
    ["sim --peers 5 replay none.ndjson", 2, /^error: --peers is an option of sim, not of replay: /],
    ["sim --kill 1@1s --json replay none.ndjson", 2, /^error: --kill is an option of sim, not of replay/],
    ["sim --join 2000000@1s", 2, /'--join <fault>' .* Expected a whole number from 0 to 1000000/],
    ["subscribe news", 2, /^error: no seed or peer is given/],
    ["subscribe --for 5", 2, /Did you mean 5s\?; see hearsay subscribe --help/],
    ["peer --dialect classic --port 0", 5, /^error: config\.txt: no such file\n$/],
    ["peer --port 0 --config empty.txt", 5, /empty\.txt: names no seed/],
    ["peer --port 0 --config garbled.txt", 5, /garbled\.txt:3: "the other one" is not a seed address/],
    ["publish news hello --config garbled.txt", 5, /garbled\.txt:3: /],
  ];
  for (const [args, code, line, input] of cases) {
    test(`hearsay ${args} → ${code}: ${line}`, async () => {
      const words = args.split(" ");
      const refusal = input === undefined ? await refused(words, workshop.folder) : await run(words, input);
      expect(refusal.stderr).toMatch(line);
      expect(refusal.stderr.split("\n")).toHaveLength(2);
      expect(refusal.code).toBe(code);
    });
  }

  test("every command exits with 3, and names the port, if its port is taken", async () => {
    writeFileSync(join(workshop.folder, "good.txt"), "127.0.0.1:5001\n");
    const commands = [
      ["seed", "--port", String(takenPort)],
      ["peer", "--port", String(takenPort), "--config", "good.txt"],
      ["publish", "news", "hello", "--port", String(takenPort), "--config", "good.txt"],
      ["subscribe", "--port", String(takenPort), "--config", "good.txt"],
      ["up", "--base-port", String(takenPort)],
    ];
    for (const args of commands) {
      const { code, stderr } = await refused(args, workshop.folder);
      expect(code).toBe(3);
      expect(stderr).toMatch(
        new RegExp(
          `^error: .*${takenPort} is taken: another process listens there, and each needs a port of its own\n$`,
        ),
      );
    }
  });

  test("a privileged port causes exit code 4", async (context) => {
    const running = workshop.run(["seed", "--port", "81"], "");
    const isListening = () => running.stdout().includes("is listening");
    await expect.poll(() => isListening() || running.child.exitCode !== null).toBe(true);
    running.child.kill("SIGKILL");
    if (isListening()) context.skip("this user may listen on ports below 1024, so there is nothing to refuse");
    expect(await running.exit()).toBe(4);
    expect(running.stderr()).toMatch(/^error: 127\.0\.0\.1:81 is not allowed: ports below 1024 need privileges\n$/);
  });

  test("help and version go to stdout, with exit code 0", async () => {
    for (const args of [[], ["--help"], ["up", "--help"], ["publish", "--help"], ["--version"]]) {
      const running = workshop.run(args, "");
      expect(await running.exit()).toBe(0);
      expect(running.stdout()).toMatch(args[0] === "--version" ? /^\d+\.\d+\.\d+\n$/ : /Examples:\n/);
      expect(running.stderr()).toBe("");
    }
  });
});

test("the parsers accept valid times, ports, counts and addresses, and explain invalid ones", () => {
  const time = durationValue(100, 86_400_000);
  expect(["250ms", "5s", "1.5m", "1 h", "1d"].map(time)).toEqual([250, 5_000, 90_000, 3_600_000, 86_400_000]);
  expect(["1m30s", "1h 2m 3s", "1s500ms"].map(time)).toEqual([90_000, 3_723_000, 1_500]);
  expect(() => time("1m30")).toThrow("with its unit");
  expect(() => time("5")).toThrow("Did you mean 5s?");
  expect(() => time("5parsecs")).toThrow("Known units are ms, s, m, h and d");
  for (const text of ["0s", "2d", "99ms"]) expect(() => time(text)).toThrow("from 100ms to 1d");
  for (const text of ["", "s", "-5s", "5s5s", "1e3s"]) expect(() => time(text)).toThrow("with its unit");
  expect(["0", "5001", "65535"].map(portValue)).toEqual([0, 5_001, 65_535]);
  for (const text of ["", "-1", "65536", "0x50", "5001x", "1.5"]) expect(() => portValue(text)).toThrow("from 0");
  for (const text of ["-1", "11", "1.5", "two"]) expect(() => countValue(0, 10)(text)).toThrow("0 to 10");
  expect(["[::1]", "Localhost", "0.0.0.0"].map(interfaceValue)).toEqual(["::1", "localhost", "0.0.0.0"]);
  for (const text of ["", "a b", "1.2.3.4:5"]) expect(() => interfaceValue(text)).toThrow("without a port");
  for (const text of ["0.0.0.0", "::"]) expect(() => advertiseValue(text)).toThrow("that others can reach");
  const advertised = ["10.0.0.1", "Seed-1.example", "web.example:7946", "[2001:db8::1]:7946", "2001:db8::1"];
  expect(advertised.map(advertiseValue)).toEqual([advertised[0], "seed-1.example", ...advertised.slice(2)]);
});
