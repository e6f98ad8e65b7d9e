import { describe, expect, test } from "vitest";
import type {
  DirectoryEntryAnswer,
  NeighborAnswer,
  NetworkAnswer,
  NetworkPeer,
  SelfAnswer,
} from "../../src/operate/http/schemas.ts";
import { componentCountOf, lineKey, markedIn, pictureOfNetwork, pictureOfPeer } from "../../web/graph/picture.ts";
import { placesInRings } from "../../web/graph/rings.ts";

const peer = (name: string, change: Partial<NetworkPeer> = {}): NetworkPeer => ({
  name,
  id: null,
  address: "127.0.0.1:1",
  dialect: "native",
  status: "joined",
  startedAt: 0,
  endedAt: null,
  neighbors: [],
  published: 0,
  expected: 0,
  delivered: 0,
  liveness: { type: "ok", roundTripMs: 1 },
  group: null,
  ...change,
});
const link = (a: string, b: string, isCut = false): NetworkAnswer["links"][number] => {
  return { a, b, kind: "eager", roots: [], isTwoWay: true, isCut };
};
const network = (peers: NetworkPeer[], links: NetworkAnswer["links"], change: Partial<NetworkAnswer> = {}) => {
  const rest = {
    at: 0,
    network: "n",
    dialect: "native",
    seeds: [],
    cuts: [],
    isPartitioned: false,
    sendsStraight: false,
    messages: [],
  } as const;
  return pictureOfNetwork({ ...rest, seeds: [], cuts: [], messages: [], peers, links, ...change });
};
const statusOf = (change: Partial<NetworkPeer>) => network([peer("p1", change)], []).points[0]!.status;

describe("the picture of a network", () => {
  test("a killed peer is shown as dead once most peers agree, and a live one as suspect at worst", () => {
    const dead = (by: number | null, of: number | null) => ({ type: "dead", by, of }) as const;
    expect(statusOf({ status: "killed", endedAt: 1, liveness: { type: "suspect" } })).toBe("killed");
    expect(statusOf({ status: "killed", endedAt: 1, liveness: dead(3, 6) })).toBe("killed");
    expect(statusOf({ status: "killed", endedAt: 1, liveness: dead(4, 6) })).toBe("dead");
    expect(statusOf({ status: "killed", endedAt: 1, liveness: dead(null, null) })).toBe("dead");
    expect(statusOf({ liveness: dead(4, 6) })).toBe("suspect");
    expect(statusOf({ status: "frozen", liveness: dead(4, 6) })).toBe("frozen");
  });

  test("a classic peer is a suspect from its first missed test, whatever has happened to its process", () => {
    const missing = { dialect: "classic", liveness: { type: "silent", silences: 1 } } as const;
    const peers = [
      peer("p1", missing),
      peer("p2", { ...missing, status: "frozen" }),
      peer("p3", { ...missing, status: "killed", endedAt: 1 }),
    ];
    const picture = network(peers, [link("p1", "p2")]);
    expect(picture.points.map(({ status, remark }) => `${status}: ${remark}`)).toEqual([
      "suspect: missed 1 of 3 tests",
      "suspect: frozen, missed 1 of 3 tests",
      "suspect: killed, missed 1 of 3 tests",
    ]);
    // The killed suspect is no partition of its own.
    expect(componentCountOf(picture)).toBe(1);
  });

  test("suspects and dead peers are marked in a crowd, which also shows more of its dead", () => {
    const many = (count: number, stem: string, change: Partial<NetworkPeer> = {}) =>
      Array.from({ length: count }, (_, at) => peer(`${stem}${at}`, change));
    const suspect = peer("suspect", { liveness: { type: "suspect" } });
    const dead = many(50, "dead", { status: "killed", endedAt: 1, liveness: { type: "dead", by: null, of: null } });
    expect([...markedIn(network([suspect, ...dead, ...many(950, "p")], []))]).toEqual([...Array(51).keys()]);
    expect(markedIn(network([suspect, ...many(5, "p")], [])).size).toBe(0);
  });

  test("a remark does not repeat the status", () => {
    const remarkOf = (change: Partial<NetworkPeer>) => network([peer("p1", change)], []).points[0]!.remark;
    const killed = { status: "killed", endedAt: 1 } as const;
    expect(remarkOf({ ...killed, liveness: { type: "dead", by: null, of: null } })).toBe("");
    expect(remarkOf({ ...killed, liveness: { type: "dead", by: 4, of: 6 } })).toBe("seen by 4 of 6");
    expect(remarkOf({ ...killed, liveness: { type: "dead", by: 1, of: 6 } })).toBe("dead, seen by 1 of 6");
    expect(remarkOf({ liveness: { type: "suspect" } })).toBe("");
    expect(remarkOf({ ...killed, liveness: { type: "suspect" } })).toBe("suspected");
  });

  test("splits into components where no link works, and ignores peers that have exited", () => {
    const peers = ["p1", "p2", "p3", "p4"].map((name) => peer(name));
    expect(componentCountOf(network(peers, []))).toBe(4);
    expect(componentCountOf(network(peers, [link("p1", "p2"), link("p3", "p4"), link("p2", "p3", true)]))).toBe(2);
    expect(componentCountOf(network(peers, [link("p1", "p2"), link("p3", "p4"), link("p2", "p3")]))).toBe(1);
    const ended = peer("p5", { status: "left", endedAt: 1 });
    expect(componentCountOf(network([...peers, ended], [link("p1", "p2"), link("p3", "p4"), link("p2", "p3")]))).toBe(
      1,
    );
  });

  test("keeps only the most recently exited peers, and drops the lines to the others", () => {
    const ended = Array.from({ length: 30 }, (_, at) => peer(`x${at}`, { status: "killed", endedAt: at }));
    const { points, lines } = network([peer("p1"), ...ended], [link("p1", "x0"), link("p1", "x29")]);
    expect(points.length).toBe(21);
    expect(points.some(({ key }) => key === "x9")).toBe(false);
    expect(lines.map(({ key }) => key)).toEqual([lineKey("x29", "p1")]);
  });

  test("a path that was cut is drawn when there is no link on it", () => {
    const { lines } = network([peer("p1"), peer("p2")], [], { cuts: [{ a: "p2", b: "p1" }] });
    expect(lines).toMatchObject([{ key: "p1 p2", isCut: true }]);
  });
});

describe("the picture of one peer", () => {
  const entry = (id: string, status: DirectoryEntryAnswer["status"], address = `${id}:1`): DirectoryEntryAnswer => ({
    ...{ id, name: null, address, dialect: "native", status, isSelf: id === "me" },
    ...{ epoch: 1, incarnation: 1, tags: {}, since: 1, seenAt: null, rttMs: null },
  });
  const neighbor = (id: string | null, address = `${id}:1`): NeighborAnswer => ({
    ...{ id, name: null, address, dialect: id === null ? "classic" : "native", since: 1, rttMs: null },
    ...{ security: "plain", secret: null },
    ...{ isCongested: false, queuedBytes: null, eager: [], lazy: [] },
  });
  const self = { isReady: true, notReady: [] as string[] } as SelfAnswer;
  const seen = (neighbors: NeighborAnswer[], entries: DirectoryEntryAnswer[]) =>
    pictureOfPeer(
      self,
      { observer: { id: "me", name: null, address: "me:1" }, sendsStraight: false, neighbors },
      entries,
    );

  test("shows all peers in its member list, and its own links", () => {
    const entries = [entry("a", "alive"), entry("b", "dead"), entry("me", "alive"), entry("n", "suspect")];
    const { points, lines } = seen([neighbor("n")], entries);
    expect(points.map(({ key, status }) => [key, status])).toEqual([
      ["me", "alive"],
      ["n", "suspect"],
      ["a", "alive"],
      ["b", "dead"],
    ]);
    expect(lines.map(({ a, b }) => [a, b])).toEqual([["me", "n"]]);
  });

  test("distinguishes a dead peer from the live one at the same address", () => {
    const { points } = seen([neighbor(null, "x:1")], [entry("old", "dead", "x:1"), entry("new", "alive", "x:1")]);
    expect(points.map(({ key, title, status }) => [key, title, status])).toEqual([
      ["me", "me:1", "alive"],
      ["new", "x:1", "alive"],
      ["old", "x:1", "dead"],
    ]);
  });

  test("has the peer in the middle, its neighbors around it, and all others outside", () => {
    const others = Array.from({ length: 40 }, (_, at) => entry(`o${at}`, "alive"));
    const picture = seen([neighbor("n1"), neighbor("n2"), neighbor("n3")], others);
    const { places, bounds } = placesInRings(picture, 1);
    const distances = picture.points.map((_, at) => Math.round(Math.hypot(places[2 * at]!, places[2 * at + 1]!)));
    expect(distances.slice(0, 4)).toEqual([0, 100, 100, 100]);
    expect(new Set(distances.slice(4))).toEqual(new Set([200, 300]));
    expect(bounds).toEqual({ left: -300, right: 300, top: -300, bottom: 300 });
    const corners = new Set(picture.points.map((_, at) => `${places[2 * at]} ${places[2 * at + 1]}`));
    expect(corners.size).toBe(44);
  });
});
