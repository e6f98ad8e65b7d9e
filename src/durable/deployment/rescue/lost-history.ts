/**
 * Reads the files of a history that has lost, so that the host can import what only they have.
 *
 * Their database may lack the last entries of their log, and nobody can tell any more which of those were committed. So
 * all are applied first: the callers of the others have had a timeout, which leaves the outcome open.
 */
import type { RaftStorage } from "../../raft/types.ts";
import { isDamage } from "../../storage/damage.ts";
import type { Storage, Volume } from "../../storage/types.ts";
import type { Runtime } from "../channel.ts";
import { decodeEntry } from "../entry.ts";
import { type History, idOfHistory, isSameHistory, splitOf } from "../history.ts";
import type { Label } from "../label.ts";
import type { Running } from "../replica-files.ts";
import { ReplicatedState } from "../replicated-state.ts";
import type { Service } from "../service.ts";
import { type Note, notesOf } from "./replacement.ts";
import { type ImportPlan, type ImportRequest, jsonReply, type LostName } from "./requests.ts";
import { Stepper, type Steps } from "./steps.ts";

/** The replica's own database, which may have names that have given way to those of another deployment. */
export interface OwnDatabase {
  /** Undefined unless the replica leads. */
  leading(): Running | undefined;
  imported(name: string): void;
}

/** A folder that is being imported. For the replica's own database, its path is empty. */
interface Folder {
  readonly path: string;
  note: Note;
  readonly left: Map<string, LostName>;
  /** Undefined if the files are damaged. */
  readonly data?: {
    readonly storage: Storage;
    readonly state: ReplicatedState;
    readonly since: number;
    readonly skewMs: number;
  };
}

/** The name that is being read. */
interface Reading {
  readonly commands: Generator<Uint8Array | undefined, number, void>;
  mark?: number;
  damagedRows: number;
}

/** Answers the requests of one importer, which sends one at a time. */
export class LostHistories {
  readonly #volume: Volume;
  readonly #services: readonly Service[];
  readonly #runtime: Runtime;
  readonly #stepper: Stepper;
  readonly #own: OwnDatabase;
  #folder: Folder | undefined;
  #reading: Reading | undefined;

  constructor(volume: Volume, services: readonly Service[], runtime: Runtime, own: OwnDatabase) {
    this.#own = own;
    this.#volume = volume;
    this.#services = services;
    this.#runtime = runtime;
    this.#stepper = new Stepper(runtime);
  }

  /** The folders that are still to be imported. */
  get folders(): string[] {
    const paths = notesOf(this.#volume).flatMap(({ path, winner, replace }) => (winner && !replace ? path : []));
    return this.#duplicates().length > 0 ? [...paths, ""] : paths;
  }

  /** It rejects with the errors of the disk, which don't concern the replica's own files. */
  async respond(request: ImportRequest): Promise<Uint8Array> {
    switch (request.op) {
      case "folders":
        return jsonReply(this.folders);
      case "plan":
        return jsonReply(request.path === "" ? this.#openOwn() : await this.#stepper.run(this.#open(request.path)));
      case "begin":
        return jsonReply(this.#begin(request));
      case "page":
        return await this.#stepper.run(this.#nextPage());
      case "mark":
        return jsonReply({ mark: this.#reading!.mark, damagedRows: this.#reading!.damagedRows });
      case "done": {
        const folder = this.#folder!;
        if (folder.path === "") return jsonReply(this.#own.imported(folder.left.get(request.name)!.keptAs!));
        folder.left.delete(request.name);
        folder.note = { ...folder.note, imported: [...(folder.note.imported ?? []), request.name] };
        return jsonReply(this.#volume.setNote(folder.path, JSON.stringify(folder.note)));
      }
      case "close": {
        const folder = this.#folder;
        this.#close();
        if (folder?.left.size === 0 && folder.path !== "") this.#volume.setNote(folder.path, undefined);
        return jsonReply(undefined);
      }
    }
  }

  end(): void {
    this.#stepper.end();
    this.#close();
  }

  #close(): void {
    if (this.#folder?.path !== "") this.#folder?.data?.storage.close();
    this.#folder = this.#reading = undefined;
  }

  #duplicates(): LostName[] {
    const resources = this.#own.leading()?.driver.state.resources.byId.values() ?? [];
    return Array.from(resources, ({ row }) => row).flatMap(({ name, importInto, copies }) =>
      importInto === undefined ? [] : { name: importInto, keptAs: name, isNew: true, copies },
    );
  }

  #openOwn(): ImportPlan {
    this.#close();
    const running = this.#own.leading();
    // A name may have given way twice. The second one is then imported in the next plan.
    const names = [...new Map(this.#duplicates().map((lost) => [lost.name, lost])).values()];
    const data = running && {
      storage: running.storage,
      state: running.driver.state,
      since: 0,
      skewMs: running.clock.skewMs,
    };
    this.#folder = { path: "", note: {}, left: new Map(names.map((lost) => [lost.name, lost])), ...(data && { data }) };
    return { path: "", source: "", isRelated: false, names };
  }

  *#open(path: string): Steps<ImportPlan> {
    this.#close();
    const { winner, hasDiverged, imported = [] } = notesOf(this.#volume).find((note) => note.path === path) ?? {};
    const note = { winner, hasDiverged, imported };
    const left = new Map<string, LostName>();
    const nothing = { path, source: "", isRelated: true, names: [] };
    let storage: Storage | undefined;
    try {
      storage = this.#volume.continueAside(path);
      const { history: loser, skewMs = 0 }: Partial<Label> = JSON.parse(storage.label ?? "{}");
      const state = new ReplicatedState(storage, this.#services);
      while (state.appliedIndex < storage.log.lastIndex) {
        state.applySome(storage.log.lastIndex);
        state.commit();
        yield;
      }
      let since = winner && loser ? yield* firstOwnTime(storage.log, loser, winner) : Number.POSITIVE_INFINITY;
      // Nobody knows where such a log has parted from the leader's. So all jobs are sent, and their queues skip those that
      // they have had. No key is, because the leader may have deleted it since.
      if (hasDiverged) since = 1;
      for (const resource of state.resources.byId.values()) {
        const { name, createdAt, copies } = resource.row;
        if (!imported.includes(name) && !state.serviceOf(name)[1].isErased(resource))
          left.set(name, { name, isNew: createdAt >= since && !hasDiverged, copies });
      }
      this.#folder = { path, note, left, data: { storage, state, since, skewMs } };
      if (loser === undefined) return nothing;
      return { path, source: idOfHistory(loser), isRelated: since > 0, hasDiverged, names: [...left.values()] };
    } catch (error) {
      if (!isDamage(error)) throw error;
      this.#folder = { path, note, left: new Map() };
      return { ...nothing, damage: (error as Error).message };
    } finally {
      if (this.#folder?.data === undefined) storage?.close();
    }
  }

  #begin({ name, mark, pageBytes }: Extract<ImportRequest, { op: "begin" }>): number {
    const { storage, state, since, skewMs } = this.#folder!.data!;
    const { byName, now: endedAt } = state.resources;
    const now = Math.max(endedAt, Math.floor(this.#runtime.wallMs() + skewMs));
    const commands = state.serviceOf(name)[0].rescuer!.commandsOf(storage.sql, {
      id: byName.get(this.#folder!.left.get(name)!.keptAs ?? name)!.id,
      isNew: this.#folder!.left.get(name)!.isNew,
      since,
      mark,
      endedAt,
      now,
      pageBytes,
      onDamage: () => void reading.damagedRows++,
    });
    const reading: Reading = { commands, damagedRows: 0 };
    this.#reading = reading;
    return now;
  }

  *#nextPage(): Steps<Uint8Array> {
    const reading = this.#reading!;
    for (; ; yield) {
      const next = reading.commands.next();
      if (next.done) reading.mark = next.value;
      if (next.done) return new Uint8Array();
      if (next.value !== undefined) return next.value;
    }
  }
}

/**
 * The time of the first entry that the winner may lack: 0 for unrelated histories, and Infinity if there is none.
 *
 * If the loser has the survivor's last entry, then the two logs are equal up to there. Otherwise the survivor had entries
 * that were never committed, or the loser's log is too short to tell. The winner then has at least all that the survivor
 * had applied.
 */
function* firstOwnTime(log: RaftStorage, loser: History, winner: History): Steps<number> {
  if (isSameHistory(loser, winner)) return Number.POSITIVE_INFINITY;
  const split = splitOf(loser, winner);
  if (split === undefined) return 0;
  const isBehind = log.lastIndex < split.index && log.termAt(log.lastIndex) === split.term;
  if (!isBehind && log.termAt(split.index) !== split.term) return Math.max(1, split.now);
  for (let index = split.index; index < log.lastIndex; index++, yield) {
    const { data } = log.read(index, 0)[0]!;
    if (data !== undefined) return Math.max(split.now, decodeEntry(data).now);
  }
  return Number.POSITIVE_INFINITY;
}
