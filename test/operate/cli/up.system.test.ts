import { describe, expect, test } from "vitest";
import { until, Workshop } from "./running.ts";

const workshop = new Workshop();

describe("hearsay up", () => {
  test("--for --json prints each event as a line, and ends with a summary in which nothing is missing", async () => {
    const up = workshop.run(["up", "--for", "2s", "--json"]);
    expect(await up.exit()).toBe(0);
    const { summary } = JSON.parse(up.stdout().trimEnd().split("\n").at(-1)!);
    // Up to ten messages of each peer: a busy machine has time for fewer.
    const { messages } = summary;
    expect(messages).toBeGreaterThan(0);
    const all = 7 * messages;
    expect(summary).toEqual({ seeds: 3, peers: 8, messages, expected: all, delivered: all, missing: 0, duplicates: 0 });
    const events = up.events();
    const count = (name: string) => events.filter(({ event }) => event === name).length;
    expect([count("seed-started"), count("peer-started"), count("joined"), count("ready")]).toEqual([3, 8, 8, 1]);
    expect([count("published"), count("delivered")]).toEqual([messages, all]);
    expect(count("demo")).toBe(0);
    const ready = events.findIndex(({ event }) => event === "ready");
    expect(events.findIndex(({ event }) => event === "published")).toBeGreaterThan(ready);
  });

  for (const dialect of ["classic", "mixed"]) {
    test(`--dialect ${dialect}: every message reaches every peer once`, async () => {
      const up = workshop.run([
        "up",
        "--every",
        "600ms",
        "--peers",
        "5",
        "--messages",
        "4",
        "--dialect",
        dialect,
        "--json",
      ]);
      await until(() => up.events().filter(({ event }) => event === "published").length === 20, "all is published", up);
      up.child.kill("SIGINT");
      expect(await up.exit()).toBe(0);
      expect(up.events().at(-1)).toEqual({
        summary: { seeds: 3, peers: 5, messages: 20, expected: 80, delivered: 80, missing: 0, duplicates: 0 },
      });
    });
  }

  test("without a terminal: plain lines without colors, progress, and the summary", async () => {
    // The NO_COLOR of a developer's shell would turn colors off by itself, and Node.js warns if both variables are set.
    const up = workshop.run(["up", "--every", "1s", "--seeds", "2", "--peers", "4", "--messages", "3"], "", {
      FORCE_COLOR: "",
      NO_COLOR: undefined,
    });
    await until(() => up.stdout().includes(" 12 messages"), "all is published", up);
    up.child.kill("SIGINT");
    expect(await up.exit()).toBe(0);
    const lines = up.stdout().trimEnd().split("\n");
    expect(lines[0]).toBe("starting 2 seeds and 4 peers on 127.0.0.1");
    expect(lines).toContainEqual(expect.stringMatching(/^all 4 peers are linked \(\d+ links\); each publishes every /));
    expect(lines).toContainEqual(expect.stringMatching(/^\d+ s · \d+ messages · \d+ of \d+ deliveries$/));
    expect(lines.at(-1)).toBe("4 peers · 12 messages · 36 of 36 deliveries · 0 missing");
    expect(up.stdout()).not.toContain("\u001b");
    expect(up.stderr()).toBe("");
  });

  test("SIGINT ends it gracefully with a summary, even if a second SIGINT follows at once", async () => {
    const up = workshop.run(["up", "--seeds", "1", "--peers", "3", "--messages", "2", "--every", "100ms"]);
    await until(() => up.stdout().includes(" 6 messages"), "all is published", up);
    up.child.kill("SIGINT");
    up.child.kill("SIGINT");
    expect(await up.exit()).toBe(0);
    expect(up.stdout()).toMatch(/\n3 peers · 6 messages · 12 of 12 deliveries · 0 missing\n$/);
  });

  test("warns if --every is too slow for --for, and counts only the messages that fit", async () => {
    const up = workshop.run(["up", "--seeds", "1", "--peers", "2", "--for", "1s", "--every", "700ms"]);
    expect(await up.exit()).toBe(0);
    expect(up.stderr()).toBe("warning: --for is too short for --every: 1 of 10 messages of each peer will fit\n");
    expect(up.stdout()).toMatch(/\n2 peers · ([1-9]) messages? · \1 of \1 deliveries · 0 missing\n$/);
  });
});

describe("hearsay up --demo", () => {
  // `npm start` passes --demo, so it has to work with every other flag.
  test.each(["native", "mixed", "classic"])("leaves the summary of a %s network as it is", async (dialect) => {
    const args = ["--peers", "3", "--messages", "2", "--every", "100ms", "--dialect", dialect, "--json"];
    const up = workshop.run(["up", "--demo", ...args]);
    const count = (name: string) => up.events().filter(({ event }) => event === name).length;
    await until(() => count("published") === 6 && (dialect === "classic" || count("demo") > 0), "it runs", up);
    up.child.kill("SIGINT");
    expect(await up.exit()).toBe(0);
    expect(up.events().at(-1)).toEqual({
      summary: { seeds: 3, peers: 3, messages: 6, expected: 12, delivered: 12, missing: 0, duplicates: 0 },
    });
  });
});
