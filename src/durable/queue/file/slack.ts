/**
 * Decides when files are compacted. A file may be twice as large as its state, so that compactions cost no more than
 * the writes between them. The bytes beyond that are its *slack*. Some slack is allowed, because a busy queue with few
 * jobs would otherwise be compacted constantly. A restart reads the slack of all files, so they also have a common
 * limit.
 */
import type { Schedule } from "../../../peer/api/scheduling/schedule.ts";
import { HeapShare } from "../model/heap-share.ts";
import { perProcess } from "./per-process.ts";

/** Slack up to this size is not worth the syncs of a compaction. */
export const slackMinBytes = 16_384;
/** The limit for the slack of one file. */
export const slackMaxBytes = 4_194_304;
/**
 * The limit for the slack of all files is this fraction of the memory limit, but at least enough for two files. With a
 * fixed limit that suits a small container, a hundred busy queues would spend much of their time compacting.
 */
const memoryShare = 1 / 64;

/** A file that can be told to drop its dead records. */
export interface Compactable {
  compact(): void;
}

/** The slack of all files of one process. */
export class SharedSlack {
  static readonly of: (schedule: Schedule) => SharedSlack = perProcess(
    (schedule) => new SharedSlack(HeapShare.of(schedule)),
  );
  readonly #bytes = new Map<Compactable, number>();
  readonly #heap: HeapShare;
  #total = 0;

  private constructor(heap: HeapShare) {
    this.#heap = heap;
  }

  /** Notes a file's slack. Above the limit, the files with the most are compacted, even if they are idle. */
  update(file: Compactable, slackBytes: number): void {
    if (slackBytes <= slackMinBytes) {
      this.remove(file);
      return;
    }
    this.#total += slackBytes - (this.#bytes.get(file) ?? 0);
    this.#bytes.set(file, slackBytes);
    while (this.#total > Math.max(2 * slackMaxBytes, memoryShare * this.#heap.heapBytes)) {
      const [largest] = [...this.#bytes].reduce((most, one) => (one[1] > most[1] ? one : most));
      this.remove(largest);
      largest.compact();
    }
  }

  remove(file: Compactable): void {
    this.#total -= this.#bytes.get(file) ?? 0;
    this.#bytes.delete(file);
  }
}
