/**
 * The calls of a run with `serve`, and their guarantees. A key's state is the list of the calls that have appended to it,
 * and each reply shows that list. So the last list gives the order of all updates, and each other one must begin it.
 */
import type { Guarantee } from "../common/checks/violation.ts";
import type { Outcome } from "../report.ts";

/** What a caller sends. A `throw` appends too, and then throws. */
export interface ServedCall {
  readonly id: number;
  readonly key: string;
  readonly kind: "append" | "read" | "throw";
  readonly retry: boolean;
}

interface CallRecord extends ServedCall {
  /** The longest list of the key that anyone had been shown before the call began. */
  readonly known: number;
  runs: number;
  isAnnounced: boolean;
  /** Whether its caller has been told that it has changed nothing. */
  isUndone: boolean;
}

/** Records the events of a run as lines, and collects its violations. */
export class ServedHistory {
  readonly lines: object[] = [];
  readonly violations: Outcome["violations"][number][] = [];
  readonly #now: () => number;
  readonly #calls: CallRecord[] = [];
  /** The longest list of each key that a caller or a function of `whenStored` has been shown. */
  readonly #shown = new Map<string, readonly number[]>();

  constructor(now: () => number) {
    this.#now = now;
  }

  get calls(): number {
    return this.#calls.length;
  }

  record(line: object): void {
    this.lines.push({ at: this.#now(), ...line });
  }

  violate(promise: Guarantee, message: string): void {
    this.violations.push({ promise, message, lines: this.lines.slice(-2) });
  }

  begin(from: string, what: Omit<ServedCall, "id">): ServedCall {
    const call = { id: this.#calls.length, ...what };
    this.#calls.push({
      ...call,
      known: this.#shown.get(call.key)?.length ?? 0,
      runs: 0,
      isAnnounced: false,
      isUndone: false,
    });
    this.record({ event: "call", from, ...call });
    return call;
  }

  ran(host: string, id: number): void {
    const call = this.#calls[id]!;
    this.record({ event: "ran", host, id });
    if (++call.runs > 1 && !call.retry) this.violate("at most once", `call ${id} runs again at ${host}`);
  }

  /** A function of `whenStored` runs, or an operator's write is confirmed. */
  announced(id: number, list: readonly number[]): void {
    const call = this.#calls[id]!;
    call.isAnnounced = true;
    if (call.kind === "throw")
      this.violate("a throw changes nothing", `whenStored runs for call ${id}, which has thrown`);
    this.#show(call, list);
  }

  /** A caller gets its reply, or the error that its handler has thrown. */
  answered(id: number, list: readonly number[]): void {
    const call = this.#calls[id]!;
    const isAppend = call.kind === "append";
    this.record({ event: "answered", id, length: list.length });
    if (list.length - Number(isAppend) < call.known) {
      const promise = isAppend ? "stored state is kept" : "no stale read";
      this.violate(promise, `call ${id} sees ${list.length} updates of ${call.key}, and ${call.known} were confirmed`);
    }
    if (call.kind !== "throw" && !call.isAnnounced)
      this.violate("stored state is kept", `call ${id} is confirmed, and its whenStored has not run`);
    this.#show(call, list);
  }

  /** A handler has timed out. With `retry`, an earlier run may still have taken effect. */
  timedOut(id: number): void {
    const call = this.#calls[id]!;
    call.isUndone = !call.retry;
    if (call.isUndone && this.#shown.get(call.key)?.includes(id))
      this.violate("a throw changes nothing", `${call.key} has the update of call ${id}, which has timed out`);
  }

  #show({ id, key }: CallRecord, list: readonly number[]): void {
    const shown = this.#shown.get(key) ?? [];
    const fork = shown.findIndex((other, index) => index < list.length && list[index] !== other);
    if (fork >= 0)
      this.violate(
        "stored state is kept",
        `call ${id} sees ${list[fork]} in ${key} where ${shown[fork]} was confirmed`,
      );
    for (const [index, added] of list.entries().drop(shown.length)) {
      const { kind, retry, isUndone } = this.#calls[added]!;
      if (kind === "throw" || isUndone)
        this.violate("a throw changes nothing", `${key} has the update of call ${added}`);
      if (!retry && list.indexOf(added) < index) this.violate("at most once", `call ${added} takes effect twice`);
    }
    if (list.length > shown.length) this.#shown.set(key, list);
  }
}
