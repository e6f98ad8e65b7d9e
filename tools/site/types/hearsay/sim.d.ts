export * from "../../../../lib/sim/index.js";
