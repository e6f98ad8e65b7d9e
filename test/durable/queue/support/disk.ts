/** Lets a test reach the file of one queue in a virtual data directory, and make its disk fail. */
import type { Peer, TestNetwork, TestPeerOptions } from "../../../../src/index.ts";
import { diskOf, VirtualDisk } from "../../../../src/sim/data-directory/virtual-disk.ts";
import { type DiskCall, VirtualVolume } from "../../../../src/sim/data-directory/virtual-volume.ts";

/** One queue's part of a {@link VirtualDisk}. A test can prepare it before it belongs to a directory. */
export class TestDisk {
  /** The number of appends and syncs so far. */
  commits = 0;
  /** Each write waits for this. */
  stall: () => unknown = () => {};
  /** Each call waits for this, and fails if it throws. */
  beforeCall: (call: DiskCall) => unknown = () => {};
  #disk = new VirtualDisk(new VirtualVolume("", 0));
  #queue = "mail";

  get volume(): VirtualVolume {
    return this.#disk.volume;
  }

  /** A copy of the file, which is empty if there is none. Setting it replaces the file, or deletes it. */
  get content(): Buffer {
    return this.#disk.read(this.#queue);
  }
  set content(bytes: Uint8Array) {
    if (bytes.length === 0) this.volume.files.delete(this.#queue);
    else this.#disk.write(this.#queue, bytes);
  }

  get isFull(): boolean {
    return this.volume.isFull;
  }
  set isFull(isFull: boolean) {
    this.volume.isFull = isFull;
  }

  /** The copy that was kept of a damaged file, or of that of a deleted queue. */
  get aside(): Buffer | undefined {
    const bytes = this.volume.aside.entries().find(([name]) => name.startsWith(`${this.#queue}.queue.`))?.[1];
    return bytes && Buffer.from(bytes);
  }

  /** Takes the file and the faults along to a directory, unless they are there already. */
  moveTo(disk: VirtualDisk, queue: string): void {
    const { volume } = disk;
    if (volume === this.volume) return;
    const { content, isFull } = this;
    [this.#disk, this.#queue] = [disk, queue];
    Object.assign(this, { content, isFull });
    const ofOthers = volume.beforeCall;
    volume.beforeCall = (call, name) => (name === queue ? this.#before(call) : ofOthers?.(call, name));
  }

  async #before(call: DiskCall): Promise<void> {
    await this.beforeCall(call);
    if (call !== "open" && call !== "set-aside") await this.stall();
    if (call === "append" || call === "sync") this.commits++;
  }
}

/** A disk with this file, as after an operator has copied it into a new data directory. */
export const diskWith = (content: Uint8Array) => Object.assign(new TestDisk(), { content });

const namesByNetwork = new WeakMap<TestNetwork, Map<TestDisk, string>>();

/**
 * Starts a peer whose data directory keeps the files of these queues on these disks. Each disk belongs to one directory,
 * so a later peer with the same disks is a restart, or a second process of that machine. The directories are named
 * `disk-1`, `disk-2` and so on.
 *
 * @param disks - by the name of the queue
 */
export function addPeerOn(network: TestNetwork, disks: Record<string, TestDisk>, options: TestPeerOptions = {}): Peer {
  const names = namesByNetwork.getOrInsert(network, new Map());
  const dataDir = names.getOrInsert(Object.values(disks)[0]!, `disk-${names.size + 1}`);
  for (const [queue, disk] of Object.entries(disks)) disk.moveTo(diskOf(network, dataDir), queue);
  return network.addPeer({ dataDir, ...options });
}
