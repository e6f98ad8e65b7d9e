/**
 * Configures fast-check for every test file.
 *
 * By default it draws a new random seed each time, so one commit could both pass and fail. It also stops at about ten
 * elements, whatever `maxLength` says, so a test would never see the sizes that it states.
 */
import * as fc from "fast-check";
import { chosenSeeds, propertyRuns } from "./seeded.ts";

fc.configureGlobal({
  seed: chosenSeeds()?.[0] ?? 1,
  numRuns: propertyRuns(100),
  defaultSizeToMaxWhenMaxSpecified: true,
});
