/** A hash of a run. Equal hashes mean that all cores got the same inputs in the same order. */
export class Trace {
  inputs = 0;
  #hash = 0x811c9dc5;

  /** FNV-1a over all added 32-bit words, from 0 to 2³² − 1. */
  get hash(): number {
    return this.#hash >>> 0;
  }

  /** Adds an input: time, process, kind, and link (0 for none). */
  add(at: number, process: number, kind: number, link: number): void {
    this.inputs++;
    let hash = this.#hash;
    hash = Math.imul(hash ^ at, 0x01000193);
    hash = Math.imul(hash ^ process, 0x01000193);
    hash = Math.imul(hash ^ kind, 0x01000193);
    // A multiplication carries only upward. The shift lets high bits influence low ones.
    hash ^= hash >>> 15;
    this.#hash = Math.imul(hash ^ link, 0x01000193);
  }
}
