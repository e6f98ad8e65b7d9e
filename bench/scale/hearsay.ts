/** The process of a Hearsay fleet. Its arguments are the plan as JSON, and the clock. It prints a line for each phase. */
import { stepClock } from "./stepped-clock.ts";

const isStepped = process.argv[3] === "stepped";
if (isStepped) stepClock();
// Hearsay reads the clock while it loads.
const { play } = await import("./play.ts");
for await (const reading of play(JSON.parse(process.argv[2]!), isStepped)) console.log(JSON.stringify(reading));
process.exit(0);
