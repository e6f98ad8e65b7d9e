/** Starts a peer with the options of a command. */

import { newDirectoryText } from "../../../peer/observe/peer-logger.ts";
import type { PresetName } from "../../../protocol/core/config.ts";
import type { Tags } from "../../../protocol/core/model/record.ts";
import { environment } from "../../../runtime/environment.ts";
import { given } from "../../../runtime/option-checks.ts";
import type { PeerOptions } from "../../../runtime/peer-options.ts";
import { checkVariableNames } from "../../../runtime/setup-warnings.ts";
import { type StartedPeer, startPeer } from "../../../runtime/start/start-peer.ts";
import type { Output } from "../terminal/output.ts";
import type { VisitorContacts } from "./contacts.ts";
import { type SecretOptions, secretOf } from "./security.ts";

/** Options for the address and the settings of a peer. */
export interface NativeOptions extends SecretOptions {
  readonly port?: number;
  readonly lastPort?: number;
  readonly host?: string;
  readonly advertise?: string;
  readonly network?: string;
  readonly directory?: "full" | "neighbors";
  readonly service?: string;
  readonly stableName?: string;
  readonly zone?: string;
  readonly classic?: boolean;
  readonly history?: "retained" | "none";
  readonly tag?: Tags;
  readonly observer?: boolean;
  readonly maxPause?: number;
  readonly identity?: string;
  readonly preset?: PresetName;
}

/** Starts to listen, and does not join yet. Throws like {@link startPeer}. */
export function startNative(
  { placeholder, ...contacts }: VisitorContacts,
  options: NativeOptions,
  more: PeerOptions = {},
  isResident?: boolean,
): Promise<StartedPeer> {
  const peerOptions = { ...peerOptionsOf(contacts, options), ...more };
  checkVariableNames(peerOptions);
  return startPeer(peerOptions, {}, isResident, placeholder);
}

/** Says so if the peer has created its data directory, because its path may be a typo. */
export function printNewDirectory({ createdDirectory, peer }: StartedPeer, output: Output): void {
  if (createdDirectory === undefined) return;
  output.note(newDirectoryText(createdDirectory, peer.network));
  output.event("directory-created", { dataDir: createdDirectory, network: peer.network });
}

/** The options of a command's peer. */
export function peerOptionsOf(contacts: Omit<VisitorContacts, "placeholder">, options: NativeOptions): PeerOptions {
  const { port, lastPort, advertise, network, service, history, tag: tags, observer, identity, preset } = options;
  const { maxPause: maxPauseMs = environment.maxPauseMs, stableName, zone = environment.zone } = options;
  const { classic, directory } = options;
  // With a data directory, a peer listens on loopback by default, where the directory's processes in other containers
  // can't reach it. So a command takes the interface from HEARSAY_LISTEN, but not the port, which is the application's.
  const { host = contacts.dataDir === undefined ? undefined : environment.listen?.host } = options;
  const listen = given({ port, lastPort, host });
  const traits = given({ advertise, network, service, history, tags, observer, identity, preset, maxPauseMs });
  return {
    ...given(contacts),
    listen,
    ...traits,
    ...given({ stableName, zone, classic, directory }),
    ...secretOf(options),
  };
}

export { eventFields } from "../../../peer/observe/event-fields.ts";
