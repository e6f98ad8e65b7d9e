import { spawnSync } from "node:child_process";
import { existsSync, writeFileSync } from "node:fs";
import { join, resolve } from "node:path";
import { describe, expect, test } from "vitest";
import { refused } from "./refused.ts";
import { until, Workshop } from "./running.ts";

const workshop = new Workshop();

const small = ["sim", "--peers", "10", "--for", "12s", "--calm", "8s"];

describe("hearsay sim", () => {
  test("prints a curve, a table, and the command that repeats the run", async () => {
    const run = workshop.run([...small, "--kill", "20%@5s", "--random-seed", "3"]);
    expect(await run.exit()).toBe(0);
    expect(run.stdout()).toMatch(/^messages that had arrived/);
    expect(run.stdout()).toMatch(/peers +10 at the beginning, 8 at the end/);
    expect(run.stdout()).toMatch(/repeat +hearsay sim --peers 10 .* --kill 20%@5s --random-seed 3\n/);
    expect(run.stdout()).toMatch(/all guarantees held\n$/);
  });

  test("--json prints a summary whose hash is the same for the same random seed", async () => {
    const runs = [1, 2].map(() => workshop.run([...small, "--json"]));
    const hashes: unknown[] = [];
    for (const run of runs) {
      expect(await run.exit()).toBe(0);
      const [summary] = run.events();
      expect(summary).toMatchObject({ event: "summary", peers: 10, lastedMs: 20_000, violations: [] });
      hashes.push(summary!.hash);
    }
    expect(hashes[0]).toMatch(/^[0-9a-f]{8}$/);
    expect(hashes[1]).toBe(hashes[0]);
  });

  test("--trace writes everything that happens as NDJSON", async () => {
    const run = workshop.run([...small, "--partition", "50%@4s+3s", "--trace", "run.ndjson"]);
    expect(await run.exit()).toBe(0);
    const lines = workshop
      .read("run.ndjson")
      .trimEnd()
      .split("\n")
      .map((line) => JSON.parse(line) as { at: number; event: string });
    expect(lines.filter(({ event }) => event === "started")).toHaveLength(10);
    expect(lines.find(({ event }) => event === "partition")).toMatchObject({ at: 4_000, peer: 0 });
    expect(lines.map(({ at }) => at)).toEqual(lines.map(({ at }) => at).toSorted((a, b) => a - b));
  });

  test("runs the scenario of a file, and says what is wrong with one", async () => {
    const scenario = { peers: 4, forMs: 5_000, calmMs: 3_000, steps: [{ do: "join", count: 2, atMs: 2_000 }] };
    writeFileSync(join(workshop.folder, "good.json"), JSON.stringify(scenario));
    const good = workshop.run(["sim", "--scenario", "good.json", "--json"]);
    expect(await good.exit()).toBe(0);
    expect(good.events()[0]).toMatchObject({ peers: 6 });
    writeFileSync(join(workshop.folder, "bad.json"), JSON.stringify({ ...scenario, steps: [{ do: "joke", atMs: 1 }] }));
    const bad = workshop.run(["sim", "--scenario", "bad.json"]);
    expect(await bad.exit()).toBe(2);
    expect(bad.stderr()).toMatch(/^error: the scenario bad\.json, at steps\.0/);
    const none = workshop.run(["sim", "--scenario", "none.json"]);
    expect(await none.exit()).toBe(2);
    const late = { ...scenario, steps: [{ do: "join", count: 2, atMs: 5_001 }] };
    writeFileSync(join(workshop.folder, "late.json"), JSON.stringify(late));
    const after = workshop.run(["sim", "--scenario", "late.json"]);
    expect(await after.exit()).toBe(2);
    expect(after.stderr()).toMatch(/^error: the scenario late\.json: steps\[0\] \(join\)\.atMs is after the end/);
    // The file's random seed is used and printed, unless --random-seed overrides it.
    writeFileSync(join(workshop.folder, "five.json"), JSON.stringify({ ...scenario, randomSeed: 5 }));
    const five = workshop.run(["sim", "--scenario", "five.json"]);
    const seven = workshop.run(["sim", "--scenario", "five.json", "--random-seed", "7"]);
    expect(await five.exit()).toBe(0);
    expect(await seven.exit()).toBe(0);
    expect(five.stdout()).toMatch(/--scenario five\.json --random-seed 5$/m);
    const hashOf = (text: string) => /hash +([0-9a-f]{8})/.exec(text)![1];
    expect(hashOf(five.stdout())).not.toBe(hashOf(seven.stdout()));
  });

  test.each([
    [["--swarm", "1", "--without", "foo"], /Expected one of bandwidth, clog, corrupt/],
    [["--cores", "0"], /Expected a whole number from 1 to 1000000, or each/],
    [["--cores", "2", "--cost", "frame=1"], /no option processors.costs.frame.*; there are handshakeMs/],
    [["--cost", "frameMs=1"], /--cost has no effect without --cores/],
    [["--overload", "8:1@2s"], /--overload has no effect without --cores/],
    [["--without", "crash"], /--without has no effect without --swarm/],
    [["--swarm", "2", "--trace", "t.ndjson"], /--trace writes a single run/],
    [["--swarm", "1", "--kill", "1@2s"], /--kill has no effect with --swarm/],
    [["--swarm", "1", "--loss", "0%"], /--loss has no effect with --swarm/],
    [["--scenario", "x.json", "--peers", "5"], /--peers has no effect with --scenario/],
    [["--swarm", "1", "--scenario", "x.json"], /makes its own scenarios/],
    [["--swarm", "2", "--random-seed", "4294967295"], /the last random seed is 4294967295/],
    [["--kill", "1@2s+3s"], /has no duration/],
    [["--corrupt", "flooder:1@2s+3s"], /has no duration/],
    [["--spacetime", "x.svg", "--window", "100s..101s", "--for", "5s"], /--window begins after the end/],
    [["--peers", "1000000"], /^error: 1,000,000 peers need some/],
    [["replay"], /see hearsay sim replay --help$/m],
  ])("refuses invalid or conflicting flags: %j", async (words, why) => {
    const { code, stderr } = await refused(["sim", ...words], workshop.folder);
    expect(code).toBe(2);
    expect(stderr).toMatch(why);
  });

  test("exits with 6 if a full disk cuts the trace short, even in its last block", () => {
    const traced = ["sim", "--peers", "20", "--for", "10s", "--calm", "1s", "--trace", "cut.ndjson"];
    // A file size limit acts like a full disk: a write succeeds only in part.
    const words = ["-c", 'ulimit -f 97; exec "$@"', "bash", process.execPath, resolve("lib/cli/main.js"), ...traced];
    const { status, stderr } = spawnSync("bash", words, { cwd: workshop.folder, encoding: "utf8" });
    expect(stderr).toMatch(/^error: cannot write the trace cut\.ndjson: EFBIG/);
    expect(status).toBe(6);
    expect(workshop.read("cut.ndjson").length).toBe(97 * 1_024);
  });

  test("--directory neighbors meets all guarantees", async () => {
    const run = workshop.run(["sim", "--peers", "12", "--for", "10s", "--directory", "neighbors", "--json"]);
    expect(await run.exit()).toBe(0);
    expect(run.events()[0]).toMatchObject({ violations: [] });
  });

  test("Ctrl-C ends --shrink as well", async () => {
    const narrow = ["--peers", "8", "--link-bandwidth", "1kB/s", "--bytes", "100000", "--for", "15s", "--calm", "5s"];
    const run = workshop.run(["sim", ...narrow, "--shrink"]);
    await until(() => run.stderr().includes("after "), "it shrinks", run);
    run.child.kill("SIGINT");
    expect(await run.exit()).toBe(130);
  });

  test("--cores simulates CPU time, like the field processors of a scenario file", async () => {
    const flags = "--peers 4 --for 5s --cores 2 --cost handshakeMs=8.8 --overload 16:100%@2s+1s --json";
    const run = workshop.run(["sim", ...flags.split(" ")]);
    const steps = [{ do: "overload", programs: 16, who: { share: 1 }, atMs: 2_000, forMs: 1_000 }];
    const processors = { cores: 2, costs: { handshakeMs: 8.8 } };
    writeFileSync(join(workshop.folder, "cores.json"), JSON.stringify({ peers: 4, forMs: 5_000, processors, steps }));
    const fromFile = workshop.run(["sim", "--scenario", "cores.json", "--json"]);
    expect([await run.exit(), await fromFile.exit()]).toEqual([0, 0]);
    const { hash, work } = run.events().at(-1) as { hash: string; work: { busyMs: number; handshakes: number } };
    expect(work.busyMs).toBeGreaterThan(8.8 * work.handshakes);
    expect(fromFile.events().at(-1)).toMatchObject({ hash, work });
  });

  test("--swarm runs scenarios drawn at random", async () => {
    const run = workshop.run(["sim", "--swarm", "1", "--random-seed", "2", "--json"]);
    expect(await run.exit()).toBe(0);
    expect(run.events().at(-1)).toMatchObject({ event: "swarm", runs: 1, failed: 0 });
  });

  test("--swarm prints an event for each run, and a summary", async () => {
    const run = workshop.run(["sim", "--swarm", "1", "--random-seed", "8", "--json"]);
    expect(await run.exit()).toBe(0);
    expect(run.events()).toMatchObject([
      { event: "run", violations: [] },
      { event: "swarm", runs: 1, failed: 0 },
    ]);
    const fieldsOfEveryRun = ["peers", "events", "flooded", "delivered", "duplicates", "coverage", "hash", "lastedMs"];
    expect(Object.keys(run.events()[0]!)).toEqual(expect.arrayContaining(fieldsOfEveryRun));
  });

  test("a history of the checker, as the swarm of release 0.7 saved it, can be replayed", async () => {
    writeFileSync(
      join(workshop.folder, "calls.ndjson"),
      `{"at":0,"peer":1,"event":"spawned","slot":2,"volume":2,"index":0}
{"at":6616,"peer":4,"event":"settled","call":"4.1","code":"resolved","runs":["7/1"],"index":327}
`,
    );
    const replay = workshop.run(["sim", "replay", "calls.ndjson", "--json"]);
    expect(await replay.exit()).toBe(0);
    expect(replay.events().map(({ event }) => event)).toContain("settled");
  });

  test("the flags for bandwidth and faults each change the run, and all guarantees hold", async () => {
    const plain = workshop.run([...small, "--json"]);
    const faults: readonly (readonly string[])[] = [
      ["--bandwidth", "20kB/s"],
      ["--link-bandwidth", "80kbit/s"],
      ["--clog", "2@5s+2s"],
      ["--slow", "5ms:2@5s+2s"],
      ["--suspend", "1@5s+2s"],
      ["--redial", "50%@5s"],
      ["--reset", "2@5s"],
    ];
    expect(await plain.exit()).toBe(0);
    const hashes = new Set([plain.events()[0]!.hash]);
    // The simulator's tests cover the faults themselves. This one only checks that the flags reach the simulator.
    for (const words of faults) {
      const run = workshop.run([...small, ...words, "--json"]);
      expect(await run.exit(), words.join(" ")).toBe(0);
      hashes.add(run.events()[0]!.hash);
    }
    expect(hashes.size).toBe(1 + faults.length);
  });

  test("--messages sets the number of messages in the run", async () => {
    const run = workshop.run([...small, "--messages", "3", "--json"]);
    expect(await run.exit()).toBe(0);
    expect(run.events()[0]).toMatchObject({ coverage: { messages: 3 } });
  });

  test("a scenario file can suspend, slow, clog, limit and redial peers, and its ranges are checked", async () => {
    const who = { count: 1 };
    const steps = [
      { do: "suspend", who, forMs: 500 },
      { do: "slow", who, msPerInput: 0.5, forMs: 500 },
      { do: "clog", who, to: { share: 1 }, forMs: 500 },
      { do: "bandwidth", who, peerBytesPerS: 5_000, forMs: 500 },
      { do: "redial", who },
    ].map((step, index) => ({ ...step, atMs: 2_000 + index }));
    const network = { lossRate: 0.01, bandwidth: { linkBytesPerS: 1_000_000 } };
    const file = {
      peers: 4,
      forMs: 5_000,
      calmMs: 5_000,
      network,
      workload: { messagesMax: 2, atOnceMax: 1, shareEveryMs: 100 },
      steps,
    };
    writeFileSync(join(workshop.folder, "deeds.json"), JSON.stringify(file));
    const run = workshop.run(["sim", "--scenario", "deeds.json", "--trace", "deeds.ndjson", "--json"]);
    expect(await run.exit()).toBe(0);
    expect(run.events()[0]).toMatchObject({ peers: 4, coverage: { messages: 2 } });
    for (const { do: deed } of steps) expect(workshop.read("deeds.ndjson")).toContain(`"peer":0,"event":"${deed}"`);
    writeFileSync(join(workshop.folder, "clog.json"), JSON.stringify({ steps: [{ ...steps[2], forMs: 200_000 }] }));
    const bad = workshop.run(["sim", "--scenario", "clog.json"]);
    expect(await bad.exit()).toBe(2);
    expect(bad.stderr()).toMatch(
      /^error: the scenario clog\.json: steps\[0\] \(clog\)\.forMs must be from 0 to 120000/,
    );
  });

  test("--swarm-time ends a swarm between two runs", async () => {
    const run = workshop.run(["sim", "--swarm", "1000000", "--swarm-time", "1s", "--without", "corrupt", "--json"]);
    expect(await run.exit()).toBe(0);
    const { runs, failed } = run.events().at(-1) as { runs: number; failed: number };
    expect([runs >= 1, runs < 1_000, failed]).toEqual([true, true, 0]);
    expect(run.events()).toHaveLength(runs + 1);
  });

  test("--spacetime draws a small run, and refuses a large one before it begins", async () => {
    const run = workshop.run([...small, "--spacetime", "run.svg"]);
    expect(await run.exit()).toBe(0);
    expect(workshop.read("run.svg")).toMatch(/message #\d+ of peer \d+: \d+ copies on the way, 10 peers have it/);
    const none = workshop.run([...small, "--spacetime", "none.svg", "--highlight", "1#999"]);
    expect(await none.exit()).toBe(2);
    expect(none.stderr()).toBe("error: no peer published 1#999\n");
    const large = workshop.run(["sim", "--peers", "31", "--spacetime", "run.svg"]);
    expect(await large.exit()).toBe(2);
    expect(large.stderr()).toContain("at most 30 peers");
  });

  test.each([
    [["--window", "1s..2s"], /no effect without --spacetime/],
    [["--spacetime", "a.svg", "--window", "2s..1s"], /earlier time first/],
    [["--spacetime", "a.svg", "--swarm", "2"], /can't be used with --swarm/],
    [["--bandwidth", "12"], /such as 100kB\/s/],
    [["--slow", "2@10s"], /such as 20ms:2@10s\+5s/],
    [["--clog", "1@10s+3m"], /120s at most/],
    [["--kill", "half@10s"], /--kill/],
    [["--kill", "3"], /such as 3@10s/],
    [["--loss", "120%"], /from 0% to 100%/],
    [["--latency", "50ms..10ms"], /the shorter time first/],
    [["--corrupt", "liar:1@5s"], /silent-relay/],
    [["--kill", "1@2h"], /after the end/],
  ])("a usage error prints one line: %j", async (args, text) => {
    const { code, stderr } = await refused(["sim", ...args], workshop.folder);
    expect(code).toBe(2);
    expect(stderr).toMatch(text);
    expect(stderr.trimEnd().split("\n")).toHaveLength(1);
  });

  test("Ctrl-C ends a long run", async () => {
    const run = workshop.run(["sim", "--peers", "200", "--for", "1h", "--trace", "long.ndjson"]);
    await until(() => existsSync(join(workshop.folder, "long.ndjson")), "it runs", run);
    run.child.kill("SIGINT");
    expect(await run.exit()).toBe(130);
  });
});
