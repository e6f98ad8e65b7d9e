/** A store's part of a merge: the leader keeps its keys, or takes those of the other replica whole. */

import type { History, Relation } from "../model/history.ts";
import { isSamePosition, type KeyHead, type KeyPosition, unwritten } from "../model/key-records.ts";
import type { KeyTransfer } from "../model/key-table.ts";
import type { QueueRecord } from "../model/records.ts";
import type { Vote } from "../protocol/messages.ts";
import { areOfTwoOrigins, isReplacedBy } from "./key-choice.ts";
import type { MergedLog, MergeTarget } from "./merge-target.ts";

const noKeys: KeyHead = { ...unwritten, origin: undefined, highest: 0 };

/** Decides which keys stay, and collects those of the other replica if they do. It does nothing in a queue of jobs. */
export class KeyMerge {
  readonly #term: MergeTarget;
  readonly #log: MergedLog;
  readonly #head: KeyHead;
  readonly #history: History;
  /** The transfer that the other replica has sent, and the leader's position that it was asked for. */
  #fetched: { readonly after: KeyPosition; readonly records: QueueRecord[] } | undefined;
  /** Whether the copy that loses may have writes that were confirmed, and that the other lacks. */
  #mayLoseWrites = false;

  constructor(term: MergeTarget, log: MergedLog, { keys = noKeys, history }: Vote) {
    this.#term = term;
    this.#log = log;
    this.#head = keys;
    this.#history = history;
  }

  /** Turns `diverged` into the relation by which one copy wins, if either has been written. */
  decide(relation: Relation): Relation {
    const { keys, voters } = this.#term.copy.store;
    if (relation !== "diverged" || keys.version + this.#head.version === 0) return relation;
    const own = { head: keys.head, history: this.#log.history };
    return isReplacedBy(own, { head: this.#head, history: this.#history }, voters.term) ? "ahead" : "behind";
  }

  /**
   * The position after which the leader must fetch the other replica's keys, if that is ahead. Undefined if it has
   * them. The leader may write during a fetch, so ask again afterwards.
   */
  get lacksAfter(): KeyPosition | undefined {
    const { writer, version } = this.#term.copy.store.keys.head;
    const own = { writer, version };
    if (isSamePosition(own, this.#head)) return undefined;
    const [begin] = this.#fetched?.records ?? [];
    const isWhole = begin?.type === "keys" && begin.step === "begin" && begin.base === undefined;
    return isWhole || (this.#fetched !== undefined && isSamePosition(own, this.#fetched.after)) ? undefined : own;
  }

  /** Begins a fetch. @returns the function that takes its records */
  fetch(after: KeyPosition): (record: QueueRecord) => void {
    const records: QueueRecord[] = [];
    this.#fetched = { after, records };
    return (record) => void records.push(record);
  }

  /**
   * Writes the other replica's keys if it is ahead. They can be too many for one group, and have no effect yet.
   *
   * @param isOneLog - whether both copies follow one log, so that the later one has all that was confirmed
   * @returns the records that apply them, which belong in the merge's last group
   */
  stage(relation: Relation, isOneLog: boolean): QueueRecord[] {
    const { head } = this.#term.copy.store.keys;
    // A damaged file has been set aside already.
    const isDamaged = (relation === "ahead" ? this.#log.history : this.#history).length === 0;
    this.#mayLoseWrites = !isDamaged && (!isOneLog || areOfTwoOrigins(head, this.#head));
    const records = relation === "ahead" ? (this.#fetched?.records ?? []) : [];
    this.#fetched = undefined;
    const end = records.pop() as KeyTransfer["end"] | undefined;
    for (const record of records) this.#term.write(record);
    const floor: QueueRecord = { type: "keys", step: "floor", version: this.#head.highest };
    return end === undefined ? [floor] : [{ ...end, setsAside: this.#mayLoseWrites }, floor];
  }

  /** What makes the other replica's keys equal to the leader's, once the merge is over. */
  transfer(): KeyTransfer | undefined {
    const transfer = this.#term.copy.store.keys.transferTo(this.#head);
    return transfer && { ...transfer, end: { ...transfer.end, setsAside: this.#mayLoseWrites } };
  }
}
