import { test } from "vitest";
import { hasRelease, lastRelease } from "../../../tools/build/release.ts";
import { upgradeAndRollBack } from "../../environments/upgrade-scenarios.ts";

test.runIf(process.env.CI || hasRelease(lastRelease))(
  `a network of release ${lastRelease.version} with a secret and seeds is upgraded and rolled back`,
  () => upgradeAndRollBack({ hasSeeds: true }),
);
