/** The questions that wait for an answer, indexed so that a question costs the same among few and among many. */
import type { PeerId } from "../identity.js";

/** An open question. */
export interface Question {
  readonly token: number;
  readonly to: PeerId;
  readonly deadline: number;
  /** What its answer will name: the asked process and the question's number. Undefined until it is sent. */
  name: string | undefined;
  /** Its index in the heap. */
  place: number;
}

/** One peer's open questions. */
export class Questions {
  readonly #byToken = new Map<number, Question>();
  readonly #byName = new Map<string, Question>();
  /** A binary heap, with the earliest deadline first. */
  readonly #heap: Question[] = [];

  /** The question with the earliest deadline. */
  get first(): Question | undefined {
    return this.#heap[0];
  }

  /** In the order of asking. Questions may be deleted meanwhile. */
  all(): Iterable<Question> {
    return this.#byToken.values();
  }

  get(token: number): Question | undefined {
    return this.#byToken.get(token);
  }

  /** The question that a process, named by its `epochKey`, knows by this number. */
  find(processKey: string, seq: number): Question | undefined {
    return this.#byName.get(nameOf(processKey, seq));
  }

  add(token: number, to: PeerId, deadline: number): void {
    const question = { token, to, deadline, name: undefined, place: this.#heap.length };
    this.#byToken.set(token, question);
    this.#heap.push(question);
    this.#sift(question);
  }

  /** A question has got its number. It may have ended while it waited for that. */
  numbered(token: number, processKey: string, seq: number): void {
    const question = this.#byToken.get(token);
    if (question === undefined) return;
    question.name = nameOf(processKey, seq);
    this.#byName.set(question.name, question);
  }

  delete(token: number): void {
    const question = this.#byToken.get(token);
    if (question === undefined) return;
    this.#byToken.delete(token);
    if (question.name !== undefined) this.#byName.delete(question.name);
    const last = this.#heap.at(-1)!;
    this.#swap(question, last);
    this.#heap.pop();
    if (last !== question) this.#sift(last);
  }

  /** Moves a question up or down to its place in the heap. */
  #sift(question: Question): void {
    const heap = this.#heap;
    while (question.place > 0) {
      const parent = heap[(question.place - 1) >> 1]!;
      if (parent.deadline <= question.deadline) break;
      this.#swap(question, parent);
    }
    for (;;) {
      const left = heap[2 * question.place + 1];
      const right = heap[2 * question.place + 2];
      const child = right !== undefined && right.deadline < left!.deadline ? right : left;
      if (child === undefined || child.deadline >= question.deadline) return;
      this.#swap(question, child);
    }
  }

  #swap(one: Question, other: Question): void {
    const { place } = one;
    one.place = other.place;
    other.place = place;
    this.#heap[one.place] = one;
    this.#heap[other.place] = other;
  }
}

function nameOf(processKey: string, seq: number): string {
  return `${processKey}#${seq}`;
}
