/** JSON empties no object in silence, and a stored value comes back equal or is refused. */
import { runInNewContext } from "node:vm";
import { expect, test, vi } from "vitest";
import { openQueue } from "../../../../src/durable/queue/index.ts";
import { AnswerError, createTestNetwork, json } from "../../../../src/index.ts";
import { jsonText, readJson } from "../../../../src/peer/api/messages/payload.ts";
import { hooksOf } from "../../../durable/queue/support/world.ts";
import { closedAtEnd } from "../../../support/cleanup.ts";

const refusalOf = (name: string) =>
  expect.objectContaining({ code: "bad-payload", message: expect.stringContaining(`can't hold the ${name}`) });

async function scene() {
  const network = closedAtEnd(await createTestNetwork({ peers: 1 }));
  const queue = await network.until(openQueue(network.peers[0], "mail", { store: true, copies: 1 }));
  vi.spyOn(hooksOf(network.peers[0]).handlerWarnings, "print").mockImplementation(() => {});
  return { network, queue };
}

test.each([
  ["Map", new Map([["ann", 1]])],
  ["Map", new Map()],
  ["Map", runInNewContext("new Map([[1, 2]])")],
  ["Set", { to: [new Set(["ann"])] }],
  ["Set", { toJSON: () => new Set(["ann"]) }],
  ["Error", { error: new Error("no mailbox") }],
  ["Error", { error: Object.assign(new Error("no mailbox"), { code: "ENOENT" }) }],
  ["Error", [runInNewContext("Object.assign(new TypeError('no mailbox'), { code: 5 })")]],
  [
    "Error",
    new (class extends Error {
      status = 404;
      readonly [Symbol.toStringTag] = "HttpError";
    })("no mailbox"),
  ],
  [
    "Map",
    new (class extends Map {
      capacity = 10;
    })([["ann", 1]]),
  ],
  ["Set", Object.assign(new Set(["ann"]), { name: "admins" })],
  ["RegExp", Object.assign(/ann/, { name: "admins" })],
  ["Promise", Object.assign(Promise.resolve("ann"), { id: 1 })],
  ["Blob", Object.assign(new Blob(["ann"]), { name: "list.txt" })],
  ["Promise", { user: Promise.resolve("ann") }],
  ["RegExp", /ann/],
  ["ArrayBuffer", { file: new ArrayBuffer(4) }],
  ["DataView", new DataView(new ArrayBuffer(4))],
  ["URLSearchParams", new URLSearchParams("to=ann")],
])("json() and an AnswerError refuse a value with a %s (%#)", (name, value) => {
  expect(() => json(value)).toThrow(refusalOf(name));
  expect(() => new AnswerError("no", "no", value)).toThrow(refusalOf(name));
});

test.each([
  [{}],
  [{ none: Object.create(null), left: { out: undefined }, text: "{}" }],
  [{ none: {}, at: new Date(0), url: new URL("http://example.org/") }],
  [{ none: new (class Options {})(), bytes: new Uint8Array(0), buffer: Buffer.alloc(0) }],
  [{ none: {}, names: Object.assign(new Set(["ann"]), { toJSON: () => ["ann"] }) }],
])("json() writes empty objects, and objects that convert themselves (%#)", (value) => {
  expect(readJson(json(value))).toEqual(JSON.parse(JSON.stringify(value)));
});

class Cart {
  readonly #items = ["tea"];
  readonly owner = "ann";
  get items(): string[] {
    return this.#items;
  }
}

function nested(levels: number): unknown {
  let value: unknown = 0;
  for (let level = 0; level < levels; level++) value = [value];
  return value;
}

function cyclic(): unknown {
  const room = { players: [] as unknown[] };
  room.players.push({ room }, { room });
  return room;
}

/** Each with the name of the part that would change, and the path from the value to that part. */
const unstorable: [what: string, path: string, value: unknown][] = [
  ["number Infinity", "", Infinity],
  ["number -Infinity", ".bids[1]", { bids: [1, -Infinity] }],
  ["number NaN", '["no\\nname"]', { "no\nname": NaN }],
  ["undefined", "[1]", [1, undefined]],
  ["undefined", "[0]", new Array(3)],
  ["function", ".run", { run() {} }],
  ["symbol", ".kind", { kind: Symbol("kind") }],
  ["bigint", ".id", { id: 1n }],
  ["circular reference", ".players[0].room", cyclic()],
  ["Buffer", "", Buffer.from("ann")],
  ["Uint8Array", "", new Uint8Array(0)],
  ["Float64Array", "", new Float64Array(2)],
  ["ArrayBuffer", "", new ArrayBuffer(2)],
  ["instance of Cart", "", new Cart()],
  ["instance of Map", "", new Map()],
  ["instance of Error", "", Object.assign(new Error("declined"), { code: "E_CARD" })],
  ["instance of Number", "", Object(1)],
  ["instance of String", "", Object("ann")],
  ["instance of Stack", "", new (class Stack extends Array {})()],
  ["instance of Cart", "", runInNewContext("new (class Cart { owner = 'ann' })()")],
  ["object with a prototype", "", Object.create({ limit: 5 })],
  ["property of an array", ".total", Object.assign([1, 2], { total: 3 })],
  ["property of an array", '["-1"]', Object.assign([1, 2], { [-1]: 3 })],
  [
    "number NaN",
    ".mean",
    {
      get mean() {
        return NaN;
      },
    },
  ],
  ["number NaN", ".__proto__.mean", Object.defineProperty({}, "__proto__", { value: { mean: NaN }, enumerable: true })],
];

test.each(unstorable)("a state or a stored value is refused with the path of its %s (%#)", (what, path, value) => {
  expect(() => jsonText({ part: value }, "state")).toThrow(refusalOf(`${what} in the state, at state.part${path}: `));
  expect(() => jsonText([value], "stored")).toThrow(refusalOf(`${what} in the value, at value[0]${path}: `));
});

test.each([
  [{ text: "\ud800{}", numbers: [0, -0, 5e-324, 1e308], none: null, lists: [[], [{}]] }],
  [-0],
  [JSON.parse('{ "__proto__": { "admin": true }, "toJSON": 1, "constructor": null }')],
  [((shared) => [shared, shared])({ name: "ann" })],
  [
    Object.freeze({
      get total() {
        return 3;
      },
    }),
  ],
  [new Proxy({ list: new Proxy([1], {}) }, {})],
  [nested(1_000)],
])("a state or a stored value of plain data comes back equal (%#)", (value) => {
  for (const use of ["state", "stored"] as const) expect(JSON.parse(jsonText(value, use))).toEqual(value);
});

test.each([
  [{ winner: undefined, round: 1 }, '{"round":1}'],
  [Object.defineProperty({ round: 1, [Symbol("cache")]: 1 }, "observer", { value: new Map() }), '{"round":1}'],
  [Object.groupBy([1], () => "odd"), '{"odd":[1]}'],
  [Object.assign(Object.create(Object.create(null)), { page: "1" }), '{"page":"1"}'],
  [runInNewContext("({ list: [{ id: 1 }] })"), '{"list":[{"id":1}]}'],
])(
  "undefined or hidden properties, missing prototypes and objects of another realm can be stored (%#)",
  (value, text) => {
    expect([jsonText(value, "state"), jsonText(value, "stored")]).toEqual([text, text]);
  },
);

test.each([
  ["Date", new Date(0)],
  ["instance of Instant", Temporal.Instant.fromEpochMilliseconds(0)],
  ["instance of URL", new URL("http://example.org/")],
  ["object with toJSON", { toJSON: (key: string) => ({ key }) }],
])("a store takes the form that the toJSON of a %s gives, and a state does not", (what, part) => {
  expect(jsonText({ part }, "stored")).toBe(JSON.stringify({ part }));
  expect(() => jsonText({ part }, "state")).toThrow(refusalOf(`${what} in the state, at state.part: `));
});

test.each([
  ["invalid Date", new Date(NaN)],
  ["invalid Date", runInNewContext("new Date(NaN)")],
  ["number NaN", { toJSON: () => ({ mean: NaN }) }],
  ["Buffer", { toJSON: () => [Buffer.from("ann")] }],
  ["Date", { toJSON: () => new Date(0) }],
])("a store refuses a toJSON that loses a %s (%#)", (what, value) => {
  expect(() => jsonText(value, "stored")).toThrow(refusalOf(what));
});

test("a value of more than 1,000 levels is not stored, and the error stays short", () => {
  const message = expect.stringMatching(/^JSON can't hold the nesting of over 1000 levels .{0,250}$/);
  for (const levels of [1_001, 100_000])
    expect(() => jsonText(nested(levels), "stored")).toThrow(expect.objectContaining({ code: "bad-payload", message }));
  expect(readJson(json(nested(1_001)))).toEqual(nested(1_001));
});

test("json() keeps the conversions of JSON.stringify, and names the path of what it refuses", () => {
  const value = [
    NaN,
    -0,
    undefined,
    new Cart(),
    Object(1),
    Buffer.from("a"),
    { run() {} },
    new Date(NaN),
    { [Symbol.toStringTag]: "Money", cents: 1 },
  ];
  expect(new TextDecoder().decode(json(value))).toBe(JSON.stringify(value));
  expect(() => json({ to: [new Set()] })).toThrow(refusalOf("Set in the value, at value.to[0]: "));
  expect(() => json(cyclic())).toThrow(refusalOf("circular reference in the value, at value.players[0].room: "));
});

test("a queue stores neither a job nor a schedule whose data JSON would empty", async () => {
  const { network, queue } = await scene();
  const data = { to: new Set(["ann"]) };
  await expect(network.until(queue.addJson(data))).rejects.toEqual(refusalOf("Set"));
  await expect(network.until(queue.setSchedule("daily", { everyMs: 1_000, data }))).rejects.toEqual(refusalOf("Set"));
  expect(await network.until(queue.counts())).toMatchObject({ waiting: 0, delayed: 0 });
});

test("waitFor rejects a result that JSON would empty, and the job has run once", async () => {
  const { network, queue } = await scene();
  const handler = vi.fn(() => ({ sent: new Map([["ann", true]]) }));
  queue.work(handler);
  for (const count of [1, 2]) {
    const id = await network.until(queue.add("ann", { keepResultMs: 60_000 }));
    await expect(network.until(queue.waitFor(id))).rejects.toEqual(refusalOf("Map"));
    expect(await network.until(queue.get(id))).toMatchObject({ state: "completed", result: undefined });
    expect(handler).toHaveBeenCalledTimes(count);
  }
});

test("a progress that JSON would empty is refused", async () => {
  const { network, queue } = await scene();
  const progress = new Promise((resolve) => queue.work((job) => resolve(job.progress(new Set(["ann"])))));
  void queue.add("ann");
  await expect(network.until(progress)).rejects.toEqual(refusalOf("Set"));
});
