/**
 * Gives each test file a network name of its own, for its peers and for the programs that it starts.
 *
 * Peers keep dialing the address of a dead member, and the kernel may give that port to another test. With the same
 * name, the two networks would merge.
 */
import { randomBytes } from "node:crypto";
import { afterAll } from "vitest";
import { endFile } from "./cleanup.ts";

process.env.HEARSAY_NETWORK = `t${randomBytes(3).toString("hex")}`;
// Vitest's configuration can only empty a variable, but the manual's programs use their default only if it is unset.
delete process.env.HEARSAY_DATA_DIR;

// Only a setup file can add a hook to every test file.
afterAll(endFile);
