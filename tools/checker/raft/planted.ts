/** Loads the fuzzer together with a changed Raft. */
import { pathToFileURL } from "node:url";
import { bundle } from "../bundle.ts";
import type { Edit } from "../edits.ts";
import type { fuzzRaft } from "./fuzz.ts";

/** @param script - where the bundle is written */
export async function fuzzerWith(edits: readonly Edit[], script: string): Promise<typeof fuzzRaft> {
  await bundle("tools/checker/raft/fuzz.ts", script, edits);
  return (await import(pathToFileURL(script).href)).fuzzRaft;
}
