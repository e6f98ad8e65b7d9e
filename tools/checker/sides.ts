/** What the workloads that compare two builds share. */

/** Something that each side of a comparison has. */
export interface Sides<Value> {
  readonly base: Value;
  readonly changed: Value;
}
