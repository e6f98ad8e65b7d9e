/**
 * Throws in a state that this code must never reach. No input from another peer may lead here.
 *
 * @param invariant - what should have been true
 */
export function broken(invariant: string): never {
  throw new Error(`broken invariant: ${invariant}`);
}
