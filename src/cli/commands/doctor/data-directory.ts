/** The data directory of the service that `hearsay doctor` examines. */
import { counted } from "../../../observe/format.js";
import { environment } from "../../../runtime/environment.js";
import { failureOf } from "../../failure.js";
import { readContacts } from "../../options/contacts.js";
import { directoryContacts } from "../../options/directory-contacts.js";
import type { Findings } from "./findings.js";
import { checkFiles } from "./gaps.js";
import type { DoctorOptions } from "./service.js";

/**
 * Checks the data directory, if the service has one.
 *
 * @returns the options, with the directory's processes added as peers. Undefined if there is no network to examine
 */
export async function checkDirectory(options: DoctorOptions, findings: Findings): Promise<DoctorOptions | undefined> {
  const path = options.dataDir ?? environment.dataDir;
  if (path === undefined) return options;
  try {
    const { seeds, peers } = await readContacts(options);
    const { peer, ...access } = await directoryContacts(path, options);
    findings.ok("settings", `the data directory ${path} has ${counted(peer.length, "running peer")}`);
    const contacts = [...new Set([...peers, ...peer])];
    if (seeds.length + contacts.length > 0) return { ...access, ...options, peer: contacts };
    await checkFiles(path, findings);
    findings.skipped("reach", "the network and the queues are checked while the service runs");
  } catch (error) {
    const remedy = "check the settings, and run this command as the service's user, after the service has started once";
    findings.problem("settings", { cause: "bad-setting", text: failureOf(error).message, remedy });
  }
  return undefined;
}
