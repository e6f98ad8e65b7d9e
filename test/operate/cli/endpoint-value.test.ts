import { expect, test } from "vitest";
import { endpointValue } from "../../../src/operate/cli/options/values.ts";

test.each([
  ["8080", "http://127.0.0.1:8080/"],
  ["8080/hearsay", "http://127.0.0.1:8080/hearsay/"],
  ["[::1]:8080/ops/hearsay/", "http://[::1]:8080/ops/hearsay/"],
  ["https://shop.example/hearsay", "https://shop.example/hearsay/"],
  ["http://localhost:3000/hearsay/?view=wall#token=x", "http://localhost:3000/hearsay/"],
])("the admin endpoint %s is at %s", (given, url) => {
  expect(endpointValue(given)).toBe(url);
});
