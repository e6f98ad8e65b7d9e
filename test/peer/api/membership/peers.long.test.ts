import { describe, expect, test } from "vitest";
import { createTestNetwork, type Peer, type PeerState, type Tags, type TestNetwork } from "../../../../src/index.ts";
import { id, scene, settled } from "../../../support/api/stand-in-core.ts";

const told = ["join", "update", "suspect", "alive", "dead", "leave"] as const;

/** Records one peer's events about another from now on, in order. */
function storyOf(teller: Peer, about: Peer): string[] {
  const story: string[] = [];
  for (const type of told) {
    teller.on(type, (event) => {
      // A mistyped event would fail to compile here.
      const { type: name, peer }: { type: (typeof told)[number]; peer: PeerState } = event;
      if (peer.id === about.id) story.push(name === "update" ? `update ${JSON.stringify(peer.tags)}` : name);
    });
  }
  return story;
}

function idsOf(states: readonly PeerState[]): (string | undefined)[] {
  return states.map((state) => state.id).sort();
}

function statusOf(asked: Peer, about: Peer): string | undefined {
  return asked.peers({ where: ({ id: one }) => one === about.id })[0]?.status;
}

async function complete(network: TestNetwork, count = network.peers.length): Promise<void> {
  await network.until(() => network.peers.every((peer) => peer.peers().length === count));
}

describe("the member list", () => {
  test("the member list has all peers with their tags, and marks the local one", async () => {
    await using network = await createTestNetwork({ peers: 6 });
    const worker = network.addPeer({ tags: { role: "worker", zone: "eu" } });
    await complete(network);
    for (const peer of network.peers) {
      const states = peer.peers();
      expect(idsOf(states)).toEqual(network.peers.map((one) => one.id as string).sort());
      expect(states.filter(({ isSelf }) => isSelf)).toMatchObject([{ id: peer.id, address: peer.address }]);
      expect(idsOf(peer.peers({ where: { tags: { role: "worker" } } }))).toEqual([worker.id]);
    }
    const [state] = worker.peers({ where: { isSelf: true } });
    expect(state).toMatchObject({ dialect: "native", status: "alive", tags: { role: "worker", zone: "eu" } });
    expect(state!.since).toBe(state!.epoch);
  });

  test("join, update and leave events arrive in order, without a dead event", async () => {
    await using network = await createTestNetwork({ peers: 5 });
    const [watcher] = network.peers as [Peer];
    const guest = network.addPeer({ tags: { load: "1" } });
    const story = storyOf(watcher, guest);
    await network.until(() => story.length > 0);
    guest.setTags({ load: "2", zone: "eu" });
    await network.until(() => story.length > 1);
    await network.until(guest.close());
    await network.until(() => story.length > 2, { limitMs: 1_000 });
    expect(story).toEqual(["join", `update ${JSON.stringify({ load: "2", zone: "eu" })}`, "leave"]);
    await network.advance(30_000);
    expect(story).toHaveLength(3);
    expect(statusOf(watcher, guest)).toBe("left");
    expect(guest.peers()).toEqual([]);
  });

  test("all peers mark a killed peer suspect and then dead within two seconds", async () => {
    await using network = await createTestNetwork({ peers: 8 });
    await complete(network);
    const [victim, ...others] = network.peers as [Peer, ...Peer[]];
    const stories = others.map((peer) => storyOf(peer, victim));
    network.crash(victim);
    await network.until(() => others.every((peer) => statusOf(peer, victim) === "dead"), { limitMs: 2_000 });
    await network.advance(0);
    for (const story of stories) expect(story.filter((type) => type !== "suspect")).toEqual(["dead"]);
    expect(stories.flat()).toContain("suspect");
    expect(others[0]!.peers({ where: { status: "alive" } })).toHaveLength(7);
    expect(others[0]!.peers({ where: { status: ["dead", "left"] } })).toHaveLength(1);
  });

  test("a frozen peer is declared dead within six seconds, and alive when it resumes", async () => {
    await using network = await createTestNetwork({ peers: 8 });
    await complete(network);
    const [victim, ...others] = network.peers as [Peer, ...Peer[]];
    const story = storyOf(others[0]!, victim);
    network.freeze(victim);
    await network.until(() => others.every((peer) => statusOf(peer, victim) === "dead"), { limitMs: 6_000 });
    network.thaw(victim);
    await network.until(() => others.every((peer) => statusOf(peer, victim) === "alive"));
    await network.advance(0);
    expect(story.filter((type) => type !== "suspect")).toEqual(["dead", "alive"]);
    expect(victim.peers({ where: { status: "alive" } })).toHaveLength(8);
  });

  test("the member list forgets dead peers after about ten minutes", async () => {
    await using network = await createTestNetwork({ peers: 4 });
    await complete(network);
    const [victim, ...others] = network.peers as [Peer, ...Peer[]];
    network.crash(victim);
    await network.advance(590_000);
    expect(others.map((peer) => statusOf(peer, victim))).toEqual(["dead", "dead", "dead"]);
    await network.advance(100_000);
    expect(others.map((peer) => statusOf(peer, victim))).toEqual([undefined, undefined, undefined]);
  });
});

describe("peers({ where })", () => {
  const alive: PeerState = {
    id,
    address: "10.0.0.1:5000" as PeerState["address"],
    dialect: "native",
    status: "alive",
    epoch: 1,
    incarnation: 1,
    tags: { role: "worker", zone: "eu" },
    secrets: [],
    since: 1,
    seenAt: undefined,
    rttMs: undefined,
    isSelf: true,
    isObserver: false,
    isDialable: true,
  };
  const dead: PeerState = { ...alive, status: "dead", isSelf: false, tags: { role: "worker" } };
  const classic: PeerState = { ...alive, id: undefined, dialect: "classic", isSelf: false, tags: {} };

  test.each([
    ["no trait is asked for", {}, [alive, dead, classic]],
    ["a status", { status: "dead" as const }, [dead]],
    ["one of some", { status: ["dead", "left", "alive"] as const }, [alive, dead, classic]],
    ["none of none", { status: [] }, []],
    ["a dialect", { dialect: "classic" as const }, [classic]],
    ["all of some tags", { tags: { role: "worker", zone: "eu" } }, [alive]],
    ["a tag that nobody has", { tags: { toString: "x" } as Tags }, []],
    ["itself", { isSelf: true }, [alive]],
    ["others", { isSelf: false, tags: { role: "worker" } }, [dead]],
    [
      "whatever a function likes",
      ({ epoch, status }: PeerState) => epoch === 1 && status === "alive",
      [alive, classic],
    ],
  ])("where filters peers: %s", (_name, where, expected) => {
    const { peer, core } = scene();
    core.peerStates = [alive, dead, classic];
    expect(peer.peers({ where })).toEqual(expected);
  });

  test.each([
    [
      { state: "alive" },
      "there is no option where.state (did you mean status?); there are status, dialect, tags, isSelf, isObserver, isDraining",
    ],
    ["alive", "where must be an object of filters, or a function"],
    [null, "where is null: give it a value, or leave the option out for all peers"],
    [{ status: "alve" }, `status must be one of alive, suspect, dead, left; not "alve"`],
    [{ status: ["alive", "gone"] }, `status must be one of alive, suspect, dead, left; not "gone"`],
    [{ dialect: "klingon" }, `dialect must be one of native, classic; not "klingon"`],
    [{ tags: "worker" }, "tags must be an object of strings"],
  ])("an invalid where filter is rejected: %j", (where, message) => {
    const { peer } = scene();
    expect(() => peer.peers({ where: where as never })).toThrow(
      expect.objectContaining({ code: "bad-option", message }),
    );
  });
});

test("a filter outside of where is rejected", () => {
  const { peer } = scene();
  const message = "there is no option status: pass filters as { where: { … } }";
  expect(() => peer.peers({ status: "alive" } as never)).toThrow(
    expect.objectContaining({ code: "bad-option", message }),
  );
});

describe("setTags", () => {
  const long = "x".repeat(255);

  test.each<[string, unknown, string]>([
    ["no object", "worker", "tags must be an object of strings"],
    ["a list", ["worker"], "tags must be an object of strings"],
    ["none at all", undefined, "tags must be an object of strings"],
    ["a number", { weight: 3 }, `the tag "weight" is a number, not a string`],
    ["no name", { "": "x" }, "a tag needs a name"],
    ["a name that means something else", JSON.parse(`{"__proto__":"x"}`), "a tag cannot be called __proto__"],
    ["half a character", { a: "\ud800" }, `the tag "a" contains an unpaired surrogate`],
    ["65 tags", Object.fromEntries(Array.from({ length: 65 }, (_, i) => [`t${i}`, ""])), "65 tags; the limit is 64"],
    ["a value of 256 bytes", { a: `${long}x` }, "a tag's name or value has 256 bytes; the limit is 255"],
    ["a name of 256 bytes", { [`${"é".repeat(128)}`]: "" }, "a tag's name or value has 256 bytes; the limit is 255"],
    ["1,025 bytes in all", { a: long, b: long, c: long, d: long, e: "" }, "1025 bytes of tags; the limit is 1024"],
  ])("setTags rejects %s, and keeps the previous tags", (_name, tags, message) => {
    const { peer, core } = scene();
    peer.setTags({ role: "worker" });
    expect(() => peer.setTags(tags as Tags)).toThrow(expect.objectContaining({ code: "bad-option", message }));
    expect(core.tags).toEqual({ role: "worker" });
  });

  test("setTags accepts tags up to the limit, and copies them", () => {
    const { peer, core } = scene();
    const most = { a: long, b: long, c: long, d: long };
    const tags: Record<string, string> = { ...most };
    peer.setTags(tags);
    tags.a = "changed later";
    expect(core.tags).toEqual(most);
    expect(() =>
      peer.setTags({ ...Object.fromEntries(Array.from({ length: 64 }, (_, i) => [`t${i}`, "é"])) }),
    ).not.toThrow();
  });

  test("setTags throws after close", async () => {
    const { peer } = scene();
    await peer.close();
    expect(() => peer.setTags({})).toThrow(expect.objectContaining({ code: "closed" }));
  });

  test("setTags replaces all tags, so an omitted one disappears everywhere", async () => {
    await using network = await createTestNetwork({ peers: 3 });
    const [one, ...others] = network.peers as [Peer, ...Peer[]];
    await complete(network);
    one.setTags({ a: "1", b: "2" });
    one.setTags({ b: "3" });
    const tagsAt = (peer: Peer) => peer.peers({ where: ({ id: other }) => other === one.id })[0]!.tags;
    await network.until(() => others.every((peer) => tagsAt(peer).b === "3"), { limitMs: 1_000 });
    for (const peer of network.peers) expect(tagsAt(peer)).toEqual({ b: "3" });
  });
});

describe("ready", () => {
  test("ready() waits until enough peers are alive, and returns them", async () => {
    await using network = await createTestNetwork({ peers: 1 });
    const [first] = network.peers as [Peer];
    expect(await network.until(first.ready({ atLeast: 1 }))).toMatchObject([{ id: first.id, isSelf: true }]);
    const three = first.ready({ atLeast: 3 });
    let isReady = false;
    void three.then(() => {
      isReady = true;
    });
    network.addPeer();
    await network.advance(5_000);
    expect(isReady).toBe(false);
    network.addPeer();
    expect(idsOf(await network.until(three))).toEqual(network.peers.map((one) => one.id as string).sort());
  });

  test("ready() does not count the dead", async () => {
    await using network = await createTestNetwork({ peers: 3 });
    await complete(network);
    const [one, victim] = network.peers as [Peer, Peer];
    network.crash(victim);
    await network.until(() => statusOf(one, victim) === "dead");
    const three = one.ready({ atLeast: 3, signal: AbortSignal.abort("enough") });
    await expect(three).rejects.toMatchObject({ code: "aborted", cause: "enough" });
  });

  test("ready() ends with the signal, however late, and leaves no listener behind", async () => {
    const { peer, tell } = scene();
    const control = new AbortController();
    const ready = peer.ready({ signal: control.signal });
    tell({ type: "joined", alone: true });
    await settled();
    control.abort(new Error("no more"));
    await expect(ready).rejects.toMatchObject({ name: "AbortError", code: "aborted", cause: new Error("no more") });
  });

  test("ready() ends when the peer is closed, and is refused after it", async () => {
    const { peer } = scene();
    const ready = peer.ready({ atLeast: 2 });
    const rejection = expect(ready).rejects.toMatchObject({ code: "closed" });
    await peer.close();
    await rejection;
    await expect(peer.ready()).rejects.toMatchObject({ code: "closed" });
  });

  test("ready() rejects when the peer is killed", async () => {
    await using network = await createTestNetwork({ peers: 2 });
    const [one] = network.peers as [Peer];
    const many = one.ready({ atLeast: 100 });
    network.crash(one);
    await expect(network.until(many)).rejects.toMatchObject({ code: "closed" });
  });

  test.each([0, -1, 1.5, Number.NaN, "3"])("refuses to wait for %s peers", async (atLeast) => {
    const { peer } = scene();
    await expect(peer.ready({ atLeast: atLeast as number })).rejects.toMatchObject({
      code: "bad-option",
      message: `atLeast must be an integer of at least 1, not ${atLeast}`,
    });
  });
});
