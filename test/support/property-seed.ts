/** By default fast-check draws a new random seed each time, so one commit could both pass and fail. */
import fc from "fast-check";

fc.configureGlobal({ seed: Number.parseInt(process.env.HEARSAY_RANDOM_SEED ?? "1", 10) });
