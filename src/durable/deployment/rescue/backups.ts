/** Gives out snapshots for backups, and makes new storage from one. */
import type { ReplicaId } from "../../raft/types.ts";
import type { Snapshot, SnapshotDraft, Storage } from "../../storage/types.ts";
import type { Runtime } from "../channel.ts";
import { type EncodedChange, encodeEntry, machineVersion } from "../entry.ts";
import { recovered } from "../history.ts";
import type { Label } from "../label.ts";
import type { ReplicaFiles } from "../replica-files.ts";
import { encodeDeploymentChange, ReplicatedState } from "../replicated-state.ts";
import type { Service } from "../service.ts";
import { type BackupPoint, type BackupRequest, jsonReply } from "./requests.ts";

/** An open snapshot keeps the log and the WAL from shrinking, so one that nobody reads for this long is closed. */
const idleMaxMs = 60_000;
/** Each keeps a list of the pages in the WAL. Further backups are refused. */
const snapshotsMax = 4;
/** How long a leader waits for its majority to confirm that it still leads. The caller then asks again. */
const confirmMaxMs = 2_000;

/** Answers the requests of backups. */
export class Backups {
  readonly #files: ReplicaFiles;
  readonly #runtime: Runtime;
  readonly #open = new Map<string, { readonly snapshot: Snapshot; cancelTimeout?: () => void }>();

  constructor(files: ReplicaFiles, runtime: Runtime) {
    this.#files = files;
    this.#runtime = runtime;
  }

  /** Call it within a step of the replica. It rejects if this replica can't serve the backup. */
  async respond(request: BackupRequest): Promise<Uint8Array> {
    const { backup } = request;
    if (request.op === "snapshot") return jsonReply(await this.#begin(backup, request.isUnconfirmed));
    if (request.op === "release") return jsonReply(this.#release(backup));
    const open = this.#open.get(backup);
    if (open === undefined) throw new Error("its replica has given up the snapshot");
    this.#keep(backup, open.snapshot);
    return open.snapshot.read(request.offset, request.maxBytes);
  }

  end(): void {
    for (const backup of this.#open.keys()) this.#release(backup);
  }

  #begin(backup: string, isUnconfirmed: boolean): Promise<BackupPoint> {
    const { running, label } = this.#files;
    this.#release(backup);
    if (running === undefined || running.storage.log.lastIndex === 0) throw new Error("its replica has no data");
    const { storage, driver, clock } = running;
    const open = (): BackupPoint => {
      if (this.#open.size >= snapshotsMax) throw new Error(`${snapshotsMax} other backups are running`);
      const { state } = driver;
      state.commit();
      const snapshot = storage.openSnapshot();
      this.#keep(backup, snapshot);
      const { appliedIndex: index, bytes } = snapshot;
      const { now, byId } = state.resources;
      const kept = byId.values().filter((one) => !state.serviceOf(one.name)[1].isErased(one));
      const names = Array.from(kept, ({ name }) => name).sort();
      return {
        history: label.history!,
        index,
        term: storage.log.termAt(index)!,
        now,
        skewMs: clock.skewMs,
        names,
        bytes,
      };
    };
    if (isUnconfirmed) return Promise.try(open);
    if (!driver.isLeading) throw new Error("its replica does not lead");
    return new Promise((resolve, reject) => {
      let isOverdue = false;
      const cancel = this.#runtime.after(confirmMaxMs, () => {
        isOverdue = true;
        reject(new Error("its leader has no majority"));
      });
      driver.read(() => {
        cancel();
        if (!isOverdue) resolve(Promise.try(open));
      });
    });
  }

  #keep(backup: string, snapshot: Snapshot): void {
    this.#open.get(backup)?.cancelTimeout?.();
    this.#open.set(backup, { snapshot, cancelTimeout: this.#runtime.after(idleMaxMs, () => this.#release(backup)) });
  }

  #release(backup: string): void {
    const open = this.#open.get(backup);
    this.#open.delete(backup);
    open?.cancelTimeout?.();
    open?.snapshot.close();
  }
}

/** What a restore decides. */
export interface RestoreTerms {
  /** Of the new replica, and of its history. */
  readonly id: ReplicaId;
  readonly network: string;
  readonly wallMs: number;
  /** As in a recovery. Undefined keeps the `copies` of the backup. */
  readonly copies: number | undefined;
}

/**
 * Makes new storage the only voter of a recovery of a backup's history. The caller syncs it.
 *
 * @param draft - has the whole snapshot
 */
export function restore(
  storage: Storage,
  draft: SnapshotDraft,
  services: readonly Service[],
  { history, index, term, now, skewMs }: BackupPoint,
  { id, network, wallMs, copies }: RestoreTerms,
): void {
  const { log } = storage;
  log.saveVote(term + 1, undefined);
  draft.install({ index, term, members: { voters: [id], learners: [] } });
  const state = new ReplicatedState(storage, services);
  const { byId, settings } = state.resources;
  const { version, spaceBytes } = settings;
  const next = { version, spaceBytes, copies: settings.copies, copiesMax: copies ?? settings.copiesMax, voters: {} };
  append(storage, encodeDeploymentChange({ type: "settings", settings: next }), now);
  for (const { id: resource, name } of byId.values())
    for (const bytes of state.serviceOf(name)[0].rescuer!.releases(storage.sql, resource))
      append(storage, { resource, bytes }, now);
  const label: Label = { id, network, skewMs, history: recovered(history, { id, at: wallMs, index, term, now }) };
  storage.setLabel(JSON.stringify(label));
}

/** Lets new storage serve with one copy, whatever its queues have asked for. */
export function continueAlone(storage: Storage): void {
  const settings = {
    version: machineVersion,
    spaceBytes: Number.MAX_SAFE_INTEGER,
    copies: 1,
    copiesMax: 1,
    voters: {},
  };
  append(storage, encodeDeploymentChange({ type: "settings", settings }), 0);
}

/** Adds an entry to the log of a lone voter that does not run yet. */
function append(storage: Storage, change: EncodedChange, now: number): void {
  const { log } = storage;
  log.append(log.lastIndex, [{ term: log.term, data: encodeEntry({ now, wallMs: now, seed: 0 }, [change]) }]);
  storage.write();
}
