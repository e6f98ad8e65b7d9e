/**
 * Replaces the files that a replica can't continue: they are damaged, outdated, or of a history that has lost.
 *
 * The files are set aside with a note that says what remains to be done. As long as a note says that they have yet to be
 * replaced, whatever the directory has is a part of an unfinished attempt, and is deleted. So a crash at any point repeats
 * the work, and never leaves an empty replica that could begin another deployment.
 */
import type { ReplicaId } from "../../raft/types.ts";
import type { Aside, Storage, Volume } from "../../storage/types.ts";
import type { Output, Runtime, View } from "../channel.ts";
import { type History, recovered } from "../history.ts";
import type { Label } from "../label.ts";
import type { Service } from "../service.ts";
import type { Voter } from "../survey.ts";
import { type Loss, Salvage } from "./salvage.ts";
import { Stepper, type Steps } from "./steps.ts";

/** What an empty replica remembers, so that it begins no other deployment. */
export type Known = Pick<Label, "history" | "voters">;

/** What remains to be done with files that were set aside. It is stored as JSON. */
export interface Note {
  /** Set until the directory has other files. `damage` is the error that has revealed it. */
  readonly replace?: (Known & { readonly damage?: string | undefined }) | undefined;
  /** Set until their data has been imported into this history. */
  readonly winner?: History | undefined;
  /** Whether they are of the winner's own history, and have entries that a majority of its voters has lost. */
  readonly hasDiverged?: boolean | undefined;
  /** The names whose import is complete. */
  readonly imported?: readonly string[] | undefined;
}

/** The folders that have a note, with that note. One that is itself damaged asks for nothing. */
export function notesOf(volume: Volume): (Note & Pick<Aside, "path">)[] {
  return volume.asides().flatMap(({ path, note }) => {
    try {
      return note === undefined ? [] : { ...(JSON.parse(note) as Note), path };
    } catch {
      return [];
    }
  });
}

/** Stands for the voters of a deployment of which nothing else is known. No replica has this ID. */
const unknownVoter: Voter = { id: "unknown", address: "" };

/** What a replacement needs of its replica. */
export interface ReplacementParts {
  readonly volume: Volume;
  readonly services: readonly Service[];
  readonly runtime: Runtime;
  view(): View;
  /** A label with a new ID, and without a history. */
  newLabel(): Label;
  run(code: () => void): void;
  emit(output: Output): void;
}

/** Opens the files of one replica. */
export class Replacement {
  readonly #parts: ReplacementParts;
  readonly #stepper: Stepper;
  /** The storage that is being filled. */
  #storage: Storage | undefined;
  /** Whether the last files that this replica has opened are an attempt of its own. */
  #isUnfinished = false;
  #isEnded = false;

  constructor(parts: ReplacementParts) {
    this.#parts = parts;
    this.#stepper = new Stepper(parts.runtime);
  }

  /** Whether the directory's files are those of an unfinished attempt. */
  get isPending(): boolean {
    return notesOf(this.#parts.volume).some(({ replace }) => replace !== undefined);
  }

  /** See `Volume.writeAgain`. @param history - that of the last files, which wins over any that have taken their place */
  writeAgain(history: History | undefined): void {
    const { volume } = this.#parts;
    // A newcomer may have lost the lock while it replaced its own files. The ones that return take their place, and must
    // not be deleted as its unfinished attempt.
    if (!this.#isUnfinished && volume.hasLostFiles())
      for (const note of notesOf(volume)) if (note.replace !== undefined) this.#markReplaced(note);
    volume.writeAgain(JSON.stringify({ winner: history } satisfies Note));
  }

  /** Like `Volume.open`, after {@link writeAgain}. */
  async open(history: History | undefined): Promise<Storage> {
    const { volume, run, emit } = this.#parts;
    this.writeAgain(history);
    const pending = notesOf(volume).find(({ replace }) => replace !== undefined);
    this.#isUnfinished = pending !== undefined;
    if (pending === undefined) return await volume.open();
    const { path, replace } = pending;
    const { damage, ...known } = replace!;
    volume.clear();
    const storage = await volume.open();
    if (this.#isEnded) return storage;
    this.#storage = storage;
    try {
      const [label, outcome] =
        damage === undefined
          ? [{ ...this.#parts.newLabel(), ...known }]
          : await this.#stepper.run(this.#afterDamage(path, storage, known));
      if (label.history !== undefined) storage.setLabel(JSON.stringify(label));
      await new Promise<void>((resolve, reject) => storage.sync((error) => (error ? reject(error) : resolve())));
      this.#markReplaced(pending);
      this.#isUnfinished = false;
      const message = `the files of this data directory are damaged (${damage}), and were set aside as ${path}. ${outcome}`;
      if (damage !== undefined) run(() => emit({ type: "report", code: "file-damaged", path, message }));
      return storage;
    } catch (error) {
      storage.close();
      throw error;
    } finally {
      this.#storage = undefined;
    }
  }

  end(): void {
    this.#isEnded = true;
    this.#stepper.end();
    this.#storage?.close();
  }

  #markReplaced({ path, winner, hasDiverged }: Note & Pick<Aside, "path">): void {
    this.#parts.volume.setNote(path, winner && JSON.stringify({ winner, hasDiverged } satisfies Note));
  }

  /** @returns the label of the new storage, and what has become of the data */
  *#afterDamage(path: string, storage: Storage, known: Known): Steps<[Label, string]> {
    const { volume, services, runtime, newLabel } = this.#parts;
    using salvage = new Salvage(volume.readAside(path), volume, services);
    const { label: old, log } = salvage;
    const fresh = newLabel();
    // The files of another network must still be refused.
    const label = { ...fresh, network: old?.network ?? fresh.network, skewMs: old?.skewMs ?? 0 };
    if (old === undefined && log.isWhole && log.lastIndex === 0) return [label, "They had no data yet"];
    const at = runtime.wallMs();
    const first: History = { deployment: label.id, startedAt: at, recoveries: [] };
    const voters = this.#othersOf(salvage, known);
    if (voters !== undefined) {
      // A replica without data follows any history that has some. Until it meets one, it needs one of its own.
      const history = known.history ?? old?.history ?? first;
      return [{ ...label, history, voters }, "The other voters fill it again"];
    }
    const point = yield* salvage.rebuild(storage, label.id);
    const history = old?.history ? recovered(old.history, { id: label.id, at, ...point }) : first;
    return [{ ...label, history }, describeLoss(salvage.loss)];
  }

  /**
   * Only the sole voter may continue from what it can read. Any other would undo calls that a majority has confirmed. So
   * if the log can't prove that it was alone, any sign of another machine counts.
   *
   * @returns the voters to wait for, or nothing if there is no other
   */
  #othersOf({ label, log, members }: Salvage, known: Known): readonly Voter[] | undefined {
    const { hasContacts, isOneOfSeveral, others } = this.#parts.view();
    const logged = log.members?.voters ?? [];
    const seen = [...(known.voters ?? []), ...(label?.voters ?? [])];
    const isProven = log.isWhole && logged.length > 0;
    const ids = new Set<ReplicaId>(
      isProven ? logged : [...logged, ...Object.keys(members), ...seen.map(({ id }) => id)],
    );
    const hasCompany = isOneOfSeveral || hasContacts || others.length > 0;
    const isAlone =
      label === undefined || ids.size === 0 ? !hasCompany && ids.size <= 1 : ids.size === 1 && ids.has(label.id);
    if (isAlone) return undefined;
    const addressOf = (id: ReplicaId): string =>
      seen.find((one) => one.id === id)?.address ?? members[id]?.address ?? "";
    const voters = [...(logged.length > 0 ? logged : ids)].map((id) => ({ id, address: addressOf(id) }));
    return voters.length > 0 ? voters : [unknownVoter];
  }
}

function describeLoss({ isNone, rows, entries, orphans }: Loss): string {
  if (isNone) return "Their log was complete, so nothing is lost. Check the disk, and then delete that folder";
  const names = orphans.map((name) => JSON.stringify(name)).join(", ");
  const renamed = orphans.length === 0 ? "" : ` Data whose name is lost is now in ${names}.`;
  return `All that could be read is kept, but jobs and keys may be missing or outdated (damaged rows: ${rows}, lost entries of the log: ${entries}, and all rows of unreadable pages).${renamed} Check the disk and the data, and then move or delete that folder`;
}
