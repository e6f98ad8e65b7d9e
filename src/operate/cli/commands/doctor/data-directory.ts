/** The data directory of the service that `hearsay doctor` examines. */

import { servicesText } from "../../../../durable/queue-admin/voters.js";
import { counted } from "../../../../peer/observe/format.js";
import { isDataDirectory } from "../../../../peer/storage/data-directory/layout.js";
import { readProfile } from "../../../../peer/storage/data-directory/profile.js";
import { environment } from "../../../../runtime/environment.js";
import { failureOf } from "../../failure.js";
import { readContacts } from "../../options/contacts.js";
import { directoryContacts } from "../../options/directory-contacts.js";
import { checkFiles } from "./files.js";
import type { Findings } from "./findings.js";
import type { DoctorOptions } from "./service.js";
import { checkSockets } from "./sockets.js";
import { checkVolume } from "./volume.js";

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
    // A folder of copied files has no process list, so `directoryContacts` will report an error. Check its files
    // first.
    const isShared = isDataDirectory(path);
    checkVolume(path, findings);
    await checkSockets(path, findings);
    if (!isShared) await checkFiles(path, { isRunning: false, isAlone: false }, findings);
    const { peer, ...access } = await directoryContacts(path, options);
    findings.ok("settings", `the data directory ${path} has ${counted(peer.length, "running peer")}`);
    if (isShared) reportServices(path, findings);
    const contacts = [...new Set([...peers, ...peer])];
    const isAlone = seeds.length + contacts.length === 0;
    if (isShared) await checkFiles(path, { isRunning: peer.length > 0, isAlone }, findings);
    if (!isAlone) return { ...access, ...options, peer: contacts };
    findings.skipped("reach", "the network and the queues are checked while the service runs");
  } catch (error) {
    const remedy = "check the settings, and run this command as the service's user, after the service has started once";
    findings.problem("settings", { cause: "bad-setting", text: failureOf(error).message, remedy });
  }
  return undefined;
}

/** The names of the examined service, like `ownServicesOf` for one of its processes. */
export function examinedServices({ dataDir = environment.dataDir }: DoctorOptions): readonly string[] | undefined {
  const recorded = dataDir !== undefined && isDataDirectory(dataDir) ? readProfile(dataDir).services : undefined;
  return recorded?.length || environment.service === undefined ? recorded : [environment.service];
}

function reportServices(path: string, findings: Findings): void {
  const recorded = servicesText([...readProfile(path).services].sort());
  if (recorded !== undefined) findings.ok("settings", `the data directory belongs to the ${recorded}`);
}
