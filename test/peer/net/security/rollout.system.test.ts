import { test } from "vitest";
import { Actors } from "../actors.ts";
import { playFirstSecret, playRotation } from "./rollout.ts";

const actors = new Actors("as processes");

test("8 processes replace their secret while one is stopped, without another death or a lost message", () =>
  playRotation(actors, 8));

test("8 processes get their first secret in two rolling restarts, without a death or a lost message", () =>
  playFirstSecret(actors, 8));
