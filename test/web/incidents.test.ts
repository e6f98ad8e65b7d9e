import { describe, expect, test } from "vitest";
import { mergeChanges } from "../../src/operate/http/changes.ts";
import type {
  Change,
  DirectoryEntryAnswer,
  NetworkPeer,
  OverviewAnswer,
  OverviewPeer,
} from "../../src/operate/http/schemas.ts";
import { describeIncident, type Facts, incidentsOf } from "../../web/dashboard/incidents.ts";
import { conditionsOf } from "../../web/dashboard/overview.ts";

const start = 1_700_000_000_000;
/** p1 is 000000000001… */
const idOf = (name: string) => name.slice(1).padStart(12, "0").padEnd(32, "0");
const short = (name: string) => idOf(name).slice(0, 12);
const nameOf = (id: string) => `p${Number(id)}`;

type Line = readonly [atMs: number, type: Change["type"], peer: string, by: string, more?: Partial<Change>];

/** What p1 tells, of seven peers. Those that are named here are dead to it, and their ports do so. */
function seen(lines: readonly Line[], ports: Readonly<Record<string, OverviewPeer["port"]>> = {}, count = 7) {
  const peers = Array.from({ length: count }, (_none, i): OverviewPeer => {
    const name = `p${i + 1}`;
    const port = ports[name] ?? null;
    const report = port === null ? ({} as OverviewPeer["report"]) : null;
    const status = port === null ? "alive" : "dead";
    return { id: idOf(name), name: null, address: name, status, since: start - 60_000, tags: {}, port, report };
  });
  const changes = lines.map(([atMs, type, peer, by, more]): Change => {
    const at = start + atMs;
    const names = by.split(" ").map(short);
    const seenBy = { by: names, count: names.length, lastAt: at };
    return { type, peer: short(peer), at, isGone: false, forMs: null, ...seenBy, ...more };
  });
  return { observer: { id: idOf("p1"), name: null, address: "p1" }, peers, changes } satisfies Partial<OverviewAnswer>;
}

const told = (overview: ReturnType<typeof seen>) =>
  incidentsOf(overview).map((incident) => describeIncident(incident, nameOf).join(" → "));
/** Accusations of several, each by these. */
const silent = (atMs: number, peers: string, by: string): Line[] =>
  peers.split(" ").flatMap((peer, i): Line[] => [
    [atMs + 100 * i, "suspect", peer, by],
    [atMs + 100 * i + 900, "dead", peer, by],
  ]);
const back = (atMs: number, peers: string, by: string) =>
  peers.split(" ").map((peer): Line => [atMs, "alive", peer, by]);
const inTime = (lines: Line[]) => lines.sort((a, b) => a[0] - b[0]);

const cases: Readonly<Record<string, readonly [overview: ReturnType<typeof seen>, lines: readonly string[]]>> = {
  "nothing has happened": [seen([[0, "join", "p7", "p1"]]), []],
  "a process was killed": [
    seen(
      [
        [0, "unlink", "p3", "p5"],
        [12, "suspect", "p3", "p5", { isGone: true }],
        [430, "dead", "p3", "p5", { isGone: true, lastAt: start + 912, count: 6 }],
      ],
      { p3: "refused" },
    ),
    ["p3 killed → suspected by p5 +0.012 s → declared dead by all +0.912 s"],
  ],
  "a process was killed long after it had dropped a link": [
    seen(
      [
        [0, "unlink", "p3", "p5"],
        [5_800, "suspect", "p3", "p5", { isGone: true }],
        [6_200, "dead", "p3", "p5", { isGone: true, count: 6 }],
      ],
      { p3: "refused" },
    ),
    ["p3 killed → suspected by p5 → declared dead by all +0.400 s"],
  ],
  "two peers were killed in turn, and one observer has missed the second death": [
    seen(
      [
        [0, "dead", "p3", "p5", { isGone: true, count: 5 }],
        [9_000, "dead", "p4", "p5", { isGone: true, count: 4 }],
      ],
      { p3: "refused", p4: "refused" },
    ),
    ["p3 killed → declared dead by all", "p4 killed → declared dead by 4 of 5"],
  ],
  "a process was killed, and a peer that had been away first heard old news of it": [
    seen(
      [
        [0, "suspect", "p3", "p5", { isGone: true }],
        [300, "alive", "p3", "p2"],
        [480, "dead", "p3", "p5", { isGone: true, count: 6 }],
      ],
      { p3: "refused" },
    ),
    ["p3 killed → suspected by p5 → declared dead by all +0.480 s"],
  ],
  "a machine was switched off: one line": [
    seen(
      [0, 30, 60].map((at, i): Line => [at, "dead", `p${i + 2}`, "p1", { isGone: true, count: 4 }]),
      {
        p2: "refused",
        p3: "refused",
        p4: "refused",
      },
    ),
    ["p2, p3, p4 killed → declared dead by all +0.060 s"],
  ],
  "a process is stopped: its machine still accepts connections": [
    seen(
      [
        [0, "suspect", "p6", "p2"],
        [800, "dead", "p6", "p2", { count: 6 }],
      ],
      { p6: "open" },
    ),
    ["p6 frozen → suspected by p2 → declared dead by all +0.800 s"],
  ],
  "a process was stopped, and knows for how long": [
    seen([
      [0, "suspect", "p6", "p2"],
      [800, "dead", "p6", "p2", { count: 6 }],
      [20_000, "late", "p6", "p6", { forMs: 22_500 }],
      [20_040, "alive", "p6", "p3"],
    ]),
    ["p6 temporarily frozen → suspected by p2 +2.500 s → declared dead by all +3.300 s → back +23 s"],
  ],
  "the network is split": [
    seen(silent(0, "p5 p6 p7", "p1 p2 p3"), { p5: "silent", p6: "silent", p7: "silent" }),
    ["Network split, two sides: 4 and 3 (p5, p6, p7) → the side of 4 declared the other dead +1.100 s"],
  ],
  "a peer on the other side was suspected before the network was split": [
    seen(inTime([...silent(0, "p5", "p1 p2 p3"), ...silent(9_000, "p6 p7", "p1 p2 p3")]), {
      p5: "silent",
      p6: "silent",
      p7: "silent",
    }),
    ["Network split, two sides: 4 and 3 (p5, p6, p7) → the side of 4 declared the other dead +1.000 s"],
  ],
  "the network was split, and both sides report it": [
    seen(
      inTime([
        ...silent(0, "p5 p6 p7", "p1 p2 p3"),
        ...silent(300, "p1 p2 p3 p4", "p5 p6 p7"),
        ...back(30_000, "p5 p6 p7", "p1 p2"),
        ...back(30_100, "p1 p2 p3 p4", "p5 p6"),
      ]),
    ),
    [
      "Network split for a while, two sides: 4 and 3 (p5, p6, p7) → each side declared the other dead +1.500 s → partition healed +30 s",
    ],
  ],
  "the smaller side was too small to judge": [
    seen(
      inTime([
        ...silent(0, "p6 p7", "p1 p2 p3"),
        ...["p1", "p2", "p3"].map((peer): Line => [300, "suspect", peer, "p6 p7"]),
        ...back(9_000, "p6 p7 p1 p2 p3", "p1 p2"),
      ]),
    ),
    [
      "Network split for a while, two sides: 5 and 2 (p6, p7) → the side of 5 declared the other dead +1.000 s → partition healed +9.000 s",
    ],
  ],
  "one machine was cut off, and declared all others dead": [
    seen(
      inTime([
        ...silent(0, "p7", "p1 p2 p3"),
        ...silent(200, "p1 p2 p3 p4 p5 p6", "p7"),
        ...back(30_000, "p1 p2 p3 p4 p5 p6 p7", "p1"),
      ]),
    ),
    [
      "Network split for a while, two sides: 6 and 1 (p7) → each side declared the other dead +1.600 s → partition healed +30 s",
    ],
  ],
  "a peer is unreachable": [
    seen(silent(0, "p7", "p1 p2 p3"), { p7: "silent" }),
    ["p7 unreachable → suspected by p1 → declared dead by 3 of 6 +0.900 s"],
  ],
  "a peer was slow, and then answered": [
    seen([
      [0, "suspect", "p4", "p2"],
      [300, "alive", "p4", "p1"],
    ]),
    ["p4 suspected, but alive → recovered +0.300 s"],
  ],
  "a busy machine: many are suspected, and answer": [
    seen(
      [0, 700, 9_000, 40_000].flatMap((at): Line[] => [
        [at, "suspect", "p4", "p2"],
        [at + 300, "alive", "p4", "p1"],
      ]),
    ),
    ["p4 suspected, but alive → 4 times, until +40 s"],
  ],
  "two slow peers that still hear all others are not a partition": [
    seen(inTime([...silent(0, "p6 p7", "p1 p2 p3"), ...back(4_000, "p6 p7", "p1 p2")])),
    ["p6, p7 temporarily unreachable → suspected by p1 → declared dead by 3 of 5 +1.000 s → back +4.000 s"],
  ],
  "a process was blocked, and no peer suspected it": [
    seen([[5_000, "late", "p6", "p6", { forMs: 2_500 }]]),
    ["p6 briefly stalled → recovered +2.500 s"],
  ],
  "a peer left gracefully": [seen([[0, "leave", "p4", "p2 p3"]]), ["p4 left"]],
};

for (const [name, [overview, lines]] of Object.entries(cases)) {
  test(name, () => expect(told(overview)).toEqual(lines));
}

test("the member list decides which peers are lost, and no cause is named that is not known", () => {
  const { peers } = seen([], { p2: "silent", p3: "refused" }, 5);
  const statuses = ["alive", "dead", "alive", "dead", "dead"];
  const entries = peers.map(({ id }, at) => ({ id, status: statuses[at] }) as DirectoryEntryAnswer);
  const local = [{ id: idOf("p5"), status: "joined" } as NetworkPeer];
  expect([...conditionsOf(peers, [], entries, local).values()]).toEqual([
    "alive",
    "unreachable",
    "alive",
    "dead",
    "unreachable",
  ]);
});

describe("a peer that is killed during a partition", () => {
  const [near, far] = ["p1 p2 p3", "p4 p5 p6 p7"];
  const without = (victim: string, side: string) => side.replace(victim, "").trim().replace("  ", " ");
  const killed = (atMs: number, victim: string, by: string): Line[] => [
    [atMs, "suspect", victim, by, { isGone: true }],
    [atMs + 400, "dead", victim, by, { isGone: true }],
  ];
  /** The side that has missed the kill hears at the heal that the victim had lived on, and then finds it gone. */
  const healed = (victim: string, killMs: number, healMs: number) => {
    const [own, other] = near.includes(victim) ? [near, far] : [far, near];
    const lines: Line[] = [
      ...silent(0, far, near),
      ...silent(0, near, far),
      [killMs, "unlink", victim, without(victim, own)],
      ...killed(killMs + 20, victim, without(victim, own)),
      ...back(healMs, without(victim, own), other),
      ...back(healMs, other, without(victim, own)),
      ...back(healMs, victim, other),
      ...killed(healMs + 10, victim, other),
    ];
    const reports = lines.flatMap(([atMs, type, peer, by, more]) =>
      by.split(" ").map((one) => {
        return { type, peer: short(peer), by: short(one), at: start + atMs, isGone: false, forMs: null, ...more };
      }),
    );
    return { ...seen([], { [victim]: "refused" }), changes: mergeChanges(reports) };
  };
  const heads = (overview: ReturnType<typeof seen>, facts?: Facts) =>
    incidentsOf(overview, facts).map((one) => [one.at - start, describeIncident(one, nameOf)[0], one.isOpen]);

  test.each([
    ["p6", 10_000, 20_000],
    ["p2", 10_000, 20_000],
    ["p6", 3_000, 20_000],
    ["p2", 10_000, 12_000],
  ])("%s at %i ms keeps the time of its kill and its side, after a heal at %i ms", (victim, killMs, healMs) => {
    const expected = [
      [0, expect.stringMatching(/^Network split for a while, two sides: 4 and 3 \((p[123](, )?){3}\)$/), false],
      [killMs, `${victim} killed`, false],
    ];
    const overview = healed(victim, killMs, healMs);
    expect(heads(overview)).toEqual(expected);
    expect(heads(overview, { kills: [{ peer: short(victim), at: start + killMs }] })).toEqual(expected);
    expect(told(overview)[1]).toMatch(/declared dead by all[^→]*$/);
  });

  test("still counts on the observer's side while the partition lasts", () => {
    const ports = { p2: "refused", p4: "silent", p5: "silent", p6: "silent", p7: "silent" } as const;
    expect(heads(seen([...silent(0, far, near), ...killed(10_000, "p2", "p1 p3")], ports))).toEqual([
      [0, "Network split, two sides: 4 and 3 (p1, p2, p3)", true],
      [10_000, "p2 killed", false],
    ]);
  });

  test("is listed at once by a local network, even on the far side", () => {
    const overview = seen(silent(0, far, near), { p4: "silent", p5: "silent", p6: "refused", p7: "silent" });
    expect(heads(overview, { kills: [{ peer: short("p6"), at: start + 10_000 }] })).toEqual([
      [0, "Network split, two sides: 4 and 3 (p1, p2, p3)", true],
      [10_000, "p6 killed", false],
    ]);
  });
});

test("a lost peer that has been replaced is no ongoing incident, and its successor's port does not make it frozen", () => {
  const overview = seen(silent(0, "p7", "p1"), { p7: "open" });
  const [incident] = incidentsOf(overview, { replaced: new Set([short("p7")]) });
  expect([describeIncident(incident!, nameOf)[0], incident!.isOpen]).toEqual(["p7 unreachable", false]);
});
