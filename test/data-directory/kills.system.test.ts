import { describe, expect, test } from "vitest";
import { Application } from "./application.ts";
import { containers, hasContainers, killAtRandom } from "./random-kills.ts";

test("simultaneous starts and random kills lose no accepted job", () => killAtRandom(1, 8));

describe.runIf(hasContainers)("containers on one volume", () => {
  test("simultaneous starts and random kills lose no accepted job", () => killAtRandom(2, 8, containers()));

  test("one that listens only on loopback is told to set HEARSAY_LISTEN", async () => {
    const app = new Application();
    const [one, other] = containers(2);
    const first = app.start({ adds: true, container: one! });
    await first.started();
    expect(await app.start({ container: other! }).exited).toEqual([1, null]);
    expect(app.troubles()).toEqual([expect.stringMatching(/^bad-option: .* set HEARSAY_LISTEN=0\.0\.0\.0/)]);
    await first.goesOn("added");
  });
});
