/** Upgrades from each compatible release. Only CI insists on a history that has them. */
import { describe, test } from "vitest";
import { compatibleReleases, hasRelease, lastRelease } from "../../tools/build/release.js";
import { handOverLargeMap, upgradeAndRollBack } from "./upgrade-scenarios.js";

for (const release of compatibleReleases) {
  describe.runIf(process.env.CI || hasRelease(release))(`release ${release.version} and this version`, () => {
    // The smoke tests have this case for the last release.
    if (release !== lastRelease) {
      test("share all features through an upgrade and back, with a secret and seeds", () =>
        upgradeAndRollBack(release, { hasSecretAndSeeds: true }));
    }

    test("share all features through an upgrade and back, without a secret or seeds", () =>
      upgradeAndRollBack(release, { hasSecretAndSeeds: false }));

    test("hand over a map that is larger than a link's queue, both ways", () => handOverLargeMap(release));
  });
}
