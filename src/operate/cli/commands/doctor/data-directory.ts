/** The data directory of the service that `hearsay doctor` examines. */

import { servicesText } from "../../../../durable/queue-admin/voters.ts";
import { counted } from "../../../../peer/observe/format.ts";
import { isDataDirectory } from "../../../../peer/storage/data-directory/layout.ts";
import { readProfile } from "../../../../peer/storage/data-directory/profile.ts";
import { environment } from "../../../../runtime/environment.ts";
import { failureOf } from "../../failure.ts";
import { readContacts } from "../../options/contacts.ts";
import { directoryContacts } from "../../options/directory-contacts.ts";
import { checkFiles } from "./files.ts";
import type { Findings } from "./findings.ts";
import type { DoctorOptions } from "./service.ts";
import { checkSockets } from "./sockets.ts";
import { checkVolume } from "./volume.ts";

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
    if (!isShared) checkFiles(path, { isRunning: false, isAlone: false }, findings);
    const { peer, ...access } = await directoryContacts(path, options);
    findings.ok("settings", `the data directory ${path} has ${counted(peer.length, "running peer")}`);
    if (isShared) reportServices(path, findings);
    const contacts = [...new Set([...peers, ...peer])];
    const isAlone = seeds.length + contacts.length === 0;
    if (isShared) checkFiles(path, { isRunning: peer.length > 0, isAlone }, findings);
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
