// Runs Hearsay's seed: the built code in plain Node.js, with its log file. The argument has the options of Seed.start
// as JSON.
import { Seed } from "../../dist/runtime/create-seed.js";
import { measured } from "./measured.mjs";

const seed = await Seed.start(JSON.parse(process.argv[2]));
measured(seed.port, () => seed.size);
