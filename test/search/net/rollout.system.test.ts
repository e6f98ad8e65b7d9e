import { test } from "vitest";
import { Actors } from "../../peer/net/actors.ts";
import { playFirstSecret, playRotation } from "../../peer/net/security/rollout.ts";

const actors = new Actors("as processes");

test("20 processes replace their secret while one is stopped, without another death or a lost message", () =>
  playRotation(actors, 20));

test("20 processes get their first secret in two rolling restarts, without a death or a lost message", () =>
  playFirstSecret(actors, 20));
