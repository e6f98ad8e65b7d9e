import { expect, test } from "vitest";
import { formatTransit } from "../../web/dashboard/format.ts";
import { labelsOf, type Named } from "../../web/dashboard/names.ts";

function names(...peers: readonly (readonly [tag: string | undefined, status?: Named["status"]])[]): string[] {
  const named = peers.map(([tag, status = "alive"], at): Named => {
    return { id: `${at}`, name: null, address: `10.0.0.${at}:1`, status, tags: tag === undefined ? {} : { name: tag } };
  });
  return [...labelsOf(named).values()];
}

test("a peer is labeled with its name tag, if that is a plain word", () => {
  const pod = "checkout-service-7d9f8b6c5d-x2k4q";
  expect(names([pod], [undefined], ["10.0.0.0:1"], ["a\u200b"])).toEqual([
    pod,
    "10.0.0.1:1",
    "10.0.0.2:1",
    "10.0.0.3:1",
  ]);
});

test("replicas with one name are told apart by their addresses", () => {
  expect(names(["cart"], ["cart"])).toEqual(["cart (10.0.0.0:1)", "cart (10.0.0.1:1)"]);
});

test("a restarted peer takes over the plain name, which a dead peer keeps until it has a successor", () => {
  expect(names(["cart", "dead"], ["cart"], ["mail", "dead"])).toEqual(["cart (10.0.0.0:1)", "cart", "mail"]);
});

test("the time that a message took is never negative", () => {
  const texts = ["", "under 1 ms in flight", "under 1 ms in flight", "3 ms in flight", "1.2 s in flight"];
  expect([-250, -1, 0, 3, 1_200].map(formatTransit)).toEqual(texts);
});
