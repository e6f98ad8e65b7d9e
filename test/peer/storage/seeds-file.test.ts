import { execFileSync } from "node:child_process";
import { chmodSync, ReadStream, truncateSync, writeFileSync } from "node:fs";
import { writeFile } from "node:fs/promises";
import { join } from "node:path";
import * as fc from "fast-check";
import { expect, test, vi } from "vitest";
import { SeedsFileError } from "../../../src/peer/net/errors.ts";
import { parseSeeds, readSeedsFile } from "../../../src/peer/storage/seeds-file.ts";
import { environment } from "../../../src/runtime/environment.ts";
import { atEnd, tempFolder } from "../../support/cleanup.ts";
import { propertyRuns } from "../../support/seeded.ts";

const folder = tempFolder();

const isRoot = process.getuid?.() === 0;
const two = ["127.0.0.1:5001", "127.0.0.1:5002"];

test.each([
  ["as the original's, with no last newline", "127.0.0.1:5001\n127.0.0.1:5002"],
  ["with a last newline", "127.0.0.1:5001\n127.0.0.1:5002\n"],
  ["with Windows line ends", "127.0.0.1:5001\r\n127.0.0.1:5002\r\n"],
  ["with old Mac line ends", "127.0.0.1:5001\r127.0.0.1:5002\r"],
  ["with a byte order mark", "\uFEFF127.0.0.1:5001\n127.0.0.1:5002\n"],
  ["with blank lines", "\n\n127.0.0.1:5001\n \t \n127.0.0.1:5002\n\n\n"],
  ["with comments", "# seeds\n127.0.0.1:5001 # the first\n#127.0.0.1:5003\n127.0.0.1:5002#last"],
  ["with white space around", "  127.0.0.1:5001\t\n\t127.0.0.1:5002  "],
  ["with duplicates, which count once", "127.0.0.1:5001\n127.0.0.1:5002\n127.0.0.1:5001\n127.0.0.1:5001"],
  ["with commas", "127.0.0.1,5001\n127.0.0.1, 5002"],
  ["with spaces and tabs", "127.0.0.1 5001\n127.0.0.1\t5002"],
  ["from a spreadsheet", '"IP";"Port";\r\n"127.0.0.1";"5001";\r\n;;\r\n127.0.0.1;5002;\r\n'],
  ["in UTF-16", Buffer.from("\uFEFF127.0.0.1:5001\r\n127.0.0.1:5002\r\n", "utf16le")],
  ...["ip,port", "IP Port", "IP:PORT", "seed_ip, seed_port", "IP Address,Port Number"].map(
    (header): [string, string] => [
      `with the header ${header.replace(":", " and ")}`,
      `# seeds\n${header}\n127.0.0.1,5001\n127.0.0.1,5002`,
    ],
  ),
])("a list of seeds %s", async (what, text) => {
  const path = join(folder, `${what}.txt`);
  writeFileSync(path, text);
  expect(await readSeedsFile(path)).toEqual(two);
});

test("seeds may be IPv6 addresses or host names, and two spellings of one address count once", () => {
  const text =
    "[::1]:5001\n[0:0:0:0:0:0:0:1]:5001\nSeed-1.Example:5001\nseed-1.example:5001\nseed-1.example.:5001\n[::ffff:127.0.0.1]:5001";
  // Without its last dot, a resolver may find another machine for a name.
  expect(parseSeeds(text, "x")).toEqual([
    "[::1]:5001",
    "seed-1.example:5001",
    "seed-1.example.:5001",
    "127.0.0.1:5001",
  ]);
});

test.each([
  ["no port", "127.0.0.1"],
  ["no ip", ":5001"],
  ["port 0", "127.0.0.1:0"],
  ["port 65536", "127.0.0.1:65536"],
  ["two on one line", "127.0.0.1:5001 127.0.0.1:5002"],
  ["two with a comma", "127.0.0.1:5001,127.0.0.1:5002"],
  ["a letter in the last octet", "127.0.0.l:5001"],
  ["a bad octet", "127.0.0.256:5001"],
  ["a wildcard, which nobody can dial", "0.0.0.0:5001"],
  ["IPv6 without brackets", "fe80::5001"],
  ["a URL", "http://127.0.0.1:5001"],
  ["a name with a blank", "seed one:5001"],
  ["a letter in the port", "127.0.0.1:50O1"],
  ["a header that is not the first line", "ip,port"],
  ["two ports", "127.0.0.1,5001,5002"],
  ["a port after an address", "127.0.0.1:5001 5002"],
])("a line with %s is refused, and the error gives its number and content", (_what, line) => {
  const text = `# seeds\r\n\r\n127.0.0.1:5001\n${line}\n127.0.0.1:5002`;
  expect(failureOf(() => parseSeeds(text, "config.txt"))).toEqual([
    "bad-line",
    `config.txt:4: ${JSON.stringify(line)} is not a seed address; expected ip:port, [ipv6]:port or name:port`,
  ]);
});

test.each([
  "IP,Port,Node ID\n127.0.0.1,5001,1\n127.0.0.1,5002,7002",
  "IP,Port,Node ID\n127.0.0.1,5001\n127.0.0.1:5002",
  "sep=;\nNode ID;Port;IP Address\n7001;5001;127.0.0.1\n;5002;127.0.0.1",
  "Name\tIP\tPort\nthe first\t127.0.0.1\t5001\n\t127.0.0.1\t5002",
  'Note,Host,Admin Port,Port\n"rack #1, ""top""",127.0.0.1,8080,5001\n"","","",""\n,127.0.0.1,8080,5002 # new',
  "Node,IP,Port\nalpha,127.0.0.1,5001\nbeta,127.0.0.1,5002",
  ...["IPv4", "IP Addr.", "Node IP", "Host Address"].map(
    (title) => `Host,${title},Port\nseed1,127.0.0.1,5001\nseed2,127.0.0.1,5002`,
  ),
  "Server IP,Port No.,Rack\n127.0.0.1,5001,1\n127.0.0.1,5002,2",
  "Address,Node ID\n127.0.0.1:5001,1\n127.0.0.1:5002,2",
  'IP;Port;"Rack, row"\n127.0.0.1;5001;1,2\n127.0.0.1;5002;"a;b"',
])("extra columns are ignored in %j", async (text) => {
  expect(await readSeedsFile(saved(text))).toEqual(two);
});

test("tabs may align the two columns of a header", () => {
  expect(parseSeeds("IP\t\tPort\n127.0.0.1\t5001\n127.0.0.1\t\t\t5002", "x")).toEqual(two);
});

test.each([
  ["IP,Port,Node ID\n127.0.0.1,,7001", /:2: .* the port in column 2$/],
  ["Name,IP,Port\nalpha,,5001", /:2: .* the host in column 2 /],
  ["IP,Port,Node ID\n127.0.0.1,5,001,1", /:2: .* has 3 columns/],
  ['IP,Port,Rack\n127.0.0.1,5001,"\n127.0.0.1,5002,"', /:2: .* must end on its line$/],
  ["IP,Port\n127.0.0.1,5001,127.0.0.1,5002", /:2: /],
  ["IP,Port,IP,Port\n127.0.0.1,5001,127.0.0.1,5002", /:1: /],
  ["host,50O1\n127.0.0.1:5002", /:1: /],
  ["127.0.0.1,5001,1", /:1: .* start with a header/],
  ["127.0.0.1,1,5001", /:1: .* start with a header/],
  ["127.0.0.1,,7", /:1: /],
  ["127.0.0.1:5 001", /:1: /],
  ["127.0.0.1,5001,alpha,5002", /:1: /],
  ["Seeds 2024 draft\n127.0.0.1:5001", /:1: .* put # before it$/],
  [
    "127.0.0.1,5001\nTotal,10003",
    /:2: .* write total:10003\. If it is a title, a setting or a total, put # before it$/,
  ],
  ["IP;Port;ID\n127.0.0.1;5001;1\nSumme;10003;3", /:3: .* or a total, put # before it$/],
])("no other column is mistaken for the host or the port, and no seed is dropped, in %j", async (text, message) => {
  await expect(readSeedsFile(saved(text))).rejects.toMatchObject({
    code: "bad-line",
    message: expect.stringMatching(message),
  });
});

test("parseSeeds refuses extra columns, and names the function that reads them", () => {
  expect(() => parseSeeds("IP,Port,ID\n127.0.0.1,5001,1", "x")).toThrow(/^x:1: .* readSeedsFile /);
});

test.each([
  '["127.0.0.1:5001", "127.0.0.1:5002"]',
  '[\n  "127.0.0.1:5001"\n]',
  '{\n  "seeds": ["127.0.0.1:5001"]\n}',
  '[{ "ip": "127.0.0.1", "port": 5001 }]',
])("a list in JSON is refused as such: %j", (text) => {
  expect(failureOf(() => parseSeeds(text, "x"))).toEqual([
    "bad-line",
    expect.stringMatching(/^x:1: .*\. JSON is not supported: write one address on each line$/),
  ]);
});

test.each(["127.0.0.1:50O1", "- 127.0.0.1:5001"])("the first line %j is not taken for a title", (text) => {
  expect(failureOf(() => parseSeeds(text, "x"))).toEqual(["bad-line", expect.stringMatching(/or name:port$/)]);
});

test("IPv6 and names may have their port in a second column", () => {
  expect(parseSeeds("::1 5001\n[::1],5002\nlocalhost 5003\nseed.example 443", "x")).toEqual([
    "[::1]:5001",
    "[::1]:5002",
    "localhost:5003",
    "seed.example:443",
  ]);
});

test.each(["block_interval 6", "max-peers,4", "n2\t5", "No. 3", "seed-1;5001"])(
  "the name without a dot in %j is a seed only with a colon",
  (line) => {
    const [code, message] = failureOf(() => parseSeeds(`127.0.0.1:5001\n${line}`, "x"));
    expect([code, message]).toEqual(["bad-line", expect.stringMatching(/^x:2: .* a setting or a total/)]);
    const advised = /write (\S+)\. /.exec(message)![1]!;
    expect(parseSeeds(advised, "x")).toEqual([advised]);
  },
);

test("a name may begin with an IP", () => {
  expect(parseSeeds("10.0.0.1.example 5001\n10-0-0-1.pod:5002", "x")).toEqual([
    "10.0.0.1.example:5001",
    "10-0-0-1.pod:5002",
  ]);
});

test.each([
  "127.0.0.1;50O1",
  "127.0.0.1",
  "localhost",
  "seed",
  "seed:",
  "seed:port",
  "seed-port",
  "host-a,port",
  "127.0.0.1,port",
  "Seeds 3",
])("the first line %j is not dropped as a header", (line) => {
  const [code, message] = failureOf(() => parseSeeds(`${line}\n127.0.0.1:5002`, "config.txt"));
  expect([code, message]).toEqual(["bad-line", expect.stringContaining(`config.txt:1: "${line}" is not a seed`)]);
});

test("a long garbled line is shown truncated, with its control characters escaped", () => {
  const [code, message] = failureOf(() => parseSeeds(`\u001b[31m${"x".repeat(10_000)}`, "config.txt"));
  expect(code).toBe("bad-line");
  expect(message).toMatch(/^config\.txt:1: "\\u001b\[31mx{55}…" is not a seed address/);
});

test.each(["", "\n", "# nothing\n\n", "\uFEFF", "\r\n \r\n"])(
  "a file without any seed (%j) is refused",
  async (text) => {
    const path = join(folder, "empty.txt");
    writeFileSync(path, text);
    await expect(readSeedsFile(path)).rejects.toThrow(
      new SeedsFileError("empty", `${path}: names no seed; expected one ip:port per line`),
    );
  },
);

test("a missing file, a folder and a huge file are unreadable, and the message says why", async () => {
  const missing = join(folder, "missing.txt");
  await expect(readSeedsFile(missing)).rejects.toThrow(new SeedsFileError("unreadable", `${missing}: no such file`));
  await expect(readSeedsFile(folder)).rejects.toThrow(
    new SeedsFileError("unreadable", `${folder}: is a folder, not a file`),
  );
  const huge = join(folder, "huge.txt");
  writeFileSync(huge, "");
  truncateSync(huge, 2_000_000);
  await expect(readSeedsFile(huge)).rejects.toThrow(
    /huge\.txt: too large for a list of seeds; the limit is 1048576 bytes$/,
  );
});

test.skipIf(isRoot)("a file without read permission is reported as unreadable", async () => {
  const path = join(folder, "secret.txt");
  writeFileSync(path, "127.0.0.1:5001");
  chmodSync(path, 0o000);
  await expect(readSeedsFile(path)).rejects.toThrow(
    new SeedsFileError("unreadable", `${path}: not allowed to read it`),
  );
});

test.skipIf(process.platform === "win32")("reading from an endless device stops at the size limit", async () => {
  const pieces = vi.spyOn(ReadStream.prototype, "push");
  atEnd(() => pieces.mockRestore());
  await expect(readSeedsFile("/dev/zero")).rejects.toThrow(/^\/dev\/zero: too large/);
  // One byte more than the limit shows that it is too large.
  expect(pieces.mock.calls.reduce((sum, [piece]) => sum + (piece?.length ?? 0), 0)).toBe(1_048_576 + 1);
});

test.skipIf(process.platform === "win32")("a pipe is read as a file is", async () => {
  const pipe = join(folder, "pipe");
  execFileSync("mkfifo", [pipe]);
  const [seeds] = await Promise.all([readSeedsFile(pipe), writeFile(pipe, two.join("\n"))]);
  expect(seeds).toEqual(two);
});

test("any file content gives either seeds or an error that names the bad line", async () => {
  const line = fc.oneof(fc.constantFrom(...two, "", "# x", "[::1]:1"), fc.string({ maxLength: 40 }));
  await fc.assert(
    fc.property(fc.array(line, { maxLength: 20 }), (lines) => {
      try {
        expect(parseSeeds(lines.join("\n"), "config.txt").length).toBeGreaterThan(0);
      } catch (error) {
        expect((error as SeedsFileError).message).toMatch(/^config\.txt(:\d+)?: /);
      }
    }),
    { numRuns: propertyRuns(100) },
  );
});

function saved(text: string): string {
  const path = join(folder, "seeds.csv");
  writeFileSync(path, text);
  return path;
}

function failureOf(attempt: () => unknown): [code: string, message: string] {
  try {
    attempt();
  } catch (error) {
    if (error instanceof SeedsFileError) return [error.code, error.message];
    throw error;
  }
  throw new Error("it was taken");
}

test.each([
  ["127.0.0.1:0801", "127.0.0.1:801"],
  ["127.0.0.1,005001\n127.0.0.1 5001", "127.0.0.1:5001"],
  ["IP;Port\n::1;0801", "[::1]:801"],
  ["[::1]:0801", "[::1]:801"],
  ["seed.example.:0801", "seed.example.:801"],
])("a port may have leading zeros: %j", (text, address) => {
  expect(parseSeeds(text, "config.txt")).toEqual([address]);
});

test.each(["127.0.0.1:000", "127.0.0.1:065536", "2001:db8::1:0370"])("leading zeros do not make %s a seed", (text) => {
  expect(() => parseSeeds(text, "config.txt")).toThrow("is not a seed address");
});

test.each(["seeds", "peers"])("the variable for %s also accepts a port with leading zeros", (name) => {
  vi.stubEnv(`HEARSAY_${name.toUpperCase()}`, "127.0.0.1:0801, [::1]:005001");
  atEnd(() => void vi.unstubAllEnvs());
  expect(environment[name]).toEqual(["127.0.0.1:801", "[::1]:5001"]);
});
