/**
 * Stands in for a tool that waits in a folder which no process has used yet.
 *
 * The tool can't start its peer there, because it would have to choose the folder's network and secret. But if it only
 * polled, a short script would be gone before the tool had joined. So the tool lists a placeholder, whose port accepts
 * connections and never answers. A starting process waits for its dials to all listed processes, so its join lasts
 * until the tool's peer has joined it and closes that port.
 *
 * The tool starts its peer once a process is listed, and withdraws the placeholder when its subscriptions are known, or
 * its join has failed.
 *
 * Specification: docs/internals/protocol/formats.md, "Finding the other processes".
 */
import { once } from "node:events";
import { mkdirSync, rmdirSync } from "node:fs";
import { type AddressInfo, createServer, type Socket } from "node:net";
import { processName } from "../peer/api/data-directory.ts";
import { listeningIps } from "../peer/net/addresses/shared-network.ts";
import { isEverywhere, likelyIp, ownAddress } from "../peer/net/addresses/socket-address.ts";
import { createIdentity } from "../peer/net/security/keys.ts";
import { securityOf } from "../peer/net/security/options.ts";
import { isDataDirectory, isOwnFolder } from "../peer/storage/data-directory/layout.ts";
import { Listing } from "../peer/storage/data-directory/listing.ts";
import { ProcessList } from "../peer/storage/data-directory/processes.ts";
import type { PeerId } from "../protocol/core/model/identity.ts";
import { type PeerOptions, settingsOf } from "./peer-options.ts";

const connectionsMax = 256;
/** How long a starting process waits for a tool that has stopped renewing its heartbeat. */
const maxPauseMs = 5_000;

/** One placeholder. It never keeps the process running, and is withdrawn at the latest when the process exits. */
export class Placeholder {
  readonly #list: ProcessList;
  readonly #server = createServer({ pauseOnConnect: true }, (socket) => this.#hold(socket));
  readonly #held: Socket[] = [];
  #listing: Listing | undefined;

  private constructor(dataDir: string) {
    this.#list = new ProcessList(dataDir);
  }

  /**
   * @param options - those of the peer that it stands in for
   * @returns undefined if this process can't write there, or if its files might lock the folder's owner out
   * @throws HearsayError `bad-option` as a rejection
   */
  static async list(dataDir: string, options: PeerOptions): Promise<Placeholder | undefined> {
    if (!isOwnFolder(dataDir)) return undefined;
    const { host } = settingsOf(options);
    const identity = await createIdentity();
    const security = await securityOf(options, identity);
    security?.onClose?.();
    // An entry without credentials would stand for a process with `insecure`.
    const credentials = security?.expiresAt === undefined ? (security?.secrets ?? ["generated"]) : ["tls"];
    const placeholder = new Placeholder(dataDir);
    try {
      await placeholder.#enter(identity.id, host, credentials);
      return placeholder;
    } catch {
      // The tool can still poll, and its peer reports why the folder is unusable.
      placeholder.withdraw();
      return undefined;
    }
  }

  /** False if its files have been deleted. */
  get isListed(): boolean {
    return this.#listing?.isIntact === true;
  }

  /**
   * Whether a process has listed itself. A peer that started any earlier could impose its own secret on that process.
   */
  get hasCompany(): boolean {
    try {
      return this.#list.entries().some(({ isPlaceholder }) => !isPlaceholder);
    } catch {
      // The folder was deleted, which `isListed` shows.
      return false;
    }
  }

  /** Lets the waiting processes finish their join. A folder that is still unused is left as it was found. */
  readonly withdraw = (): void => {
    const { directory, folder } = this.#list;
    process.off("exit", this.withdraw);
    this.#listing?.withdraw();
    this.#listing?.socket.disconnectAll();
    this.#server.close();
    for (const socket of this.#held.splice(0)) socket.destroy();
    if (isDataDirectory(directory)) return;
    try {
      rmdirSync(folder);
      // A process that has claimed the directory just now may have found the folder already.
      if (isDataDirectory(directory)) mkdirSync(folder, 0o700);
    } catch {
      // Another placeholder or a process uses the folder.
    }
  };

  async #enter(id: PeerId, host: string | undefined, credentials: readonly string[]): Promise<void> {
    const name = processName({ id, epoch: Date.now() });
    process.once("exit", this.withdraw);
    this.#server.maxConnections = connectionsMax;
    await once(this.#server.listen({ port: 0, host, exclusive: true }).unref(), "listening");
    // If a connection can't be accepted, it waits in the kernel, which serves the same purpose.
    this.#server.on("error", () => {});
    const { port } = this.#server.address() as AddressInfo;
    mkdirSync(this.#list.folder, { recursive: true, mode: 0o700 });
    this.#listing = new Listing(this.#list, name, { isHolder: () => false, onAsk() {} }, () => {});
    await this.#listing.listen();
    this.#listing.update({
      name,
      id,
      address: ownAddress(isEverywhere(host) ? likelyIp() : host, port),
      ips: isEverywhere(host) ? listeningIps(host === "0.0.0.0") : [],
      pid: process.pid,
      maxPauseMs,
      credentials,
      // With these three values, no release refuses to start because of the entry.
      hasGeneratedSecret: true,
      namespace: "",
      machine: "",
      isObserver: true,
      isPlaceholder: true,
    });
  }

  #hold(socket: Socket): void {
    this.#held.push(socket.on("error", () => {}).unref());
  }
}
