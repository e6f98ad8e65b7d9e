import { expect, test } from "vitest";
import { fragmentOf, type Place, placeOf, queueLink } from "../../web/dashboard/place.ts";

const first: Place = { view: "wall", stage: "wall", dock: "directory", peer: undefined, inQueues: {} };
const odd = "../a b+c&job=?#%\n\u202e😀";

test.each<Partial<Place>>([
  {},
  { view: "values", dock: "values", stage: "graph", peer: "127.0.0.1:5000" },
  { view: "graph", stage: "wall", dock: "timeline" },
  { view: "messages", topic: odd },
  { view: "stores", stage: "stores", inStores: { store: odd, prefix: odd } },
  { view: "queues", stage: "queues", inQueues: { sort: "failed" } },
  { view: "queues", stage: "queues", inQueues: { queue: odd, list: "failed", page: 3, range: "1h", job: odd } },
])("the URL of %j round-trips", (changes) => {
  const place = { ...first, ...changes };
  expect(placeOf(new URL(fragmentOf(place), "http://localhost").hash)).toEqual(place);
});

test("a URL omits values that its view implies", () => {
  expect([fragmentOf(first), queueLink({ queue: "mail", page: 1 })]).toEqual(["#/incidents", "#/queues?queue=mail"]);
});

test("invalid parts of a URL are ignored", () => {
  expect(["", "#", "#/constructor", "#queues"].map(placeOf)).toEqual(Array(4).fill(undefined));
  expect(placeOf("#/queues?queue=&list=all&page=-1&dock=topics&x=%")).toEqual({
    ...first,
    view: "queues",
    stage: "queues",
  });
});
