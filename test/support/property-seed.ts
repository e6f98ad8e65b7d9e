/** By default fast-check draws a new random seed each time, so one commit could both pass and fail. */
import fc from "fast-check";
import { chosenSeeds, propertyRuns } from "./seeded.js";

fc.configureGlobal({ seed: chosenSeeds()?.[0] ?? 1, numRuns: propertyRuns(100) });
