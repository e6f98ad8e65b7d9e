/** What a kind of resource must be able to do with a database that no replica continues. */
import type { DamageError } from "../../storage/damage.ts";
import type { Sql } from "../../storage/types.ts";

/** Which part of a resource is imported into another history. */
export interface ImportTerms {
  /** The ID of the resource in the database. */
  readonly id: number;
  /** Whether the other history has never had this resource, as far as that follows from the split. */
  readonly isNew: boolean;
  /** The time of the first entry that the other history may lack. 0 if the two are unrelated. */
  readonly since: number;
  /** What an earlier import of the same history has returned, or 0. All up to there is left out. */
  readonly mark: number;
  /** The time of the database's last entry, and the present on the same clock. */
  readonly endedAt: number;
  readonly now: number;
  readonly pageBytes: number;
  /** A damaged row is left out, and passed here. */
  onDamage(error: DamageError): void;
}

/** Reads the resources of one kind. No statement stays open between two values of an iterator. */
export interface Rescuer {
  /**
   * The commands that import a resource, as `engine/rescue/importer.ts` decodes them. Each is safe to repeat. Undefined
   * stands for a page of rows with nothing to import, so that the work between two values is bounded.
   *
   * @returns the mark, which tells a later import how far this one has come
   */
  commandsOf(sql: Sql, terms: ImportTerms): Generator<Uint8Array | undefined, number, void>;
  /** The changes that bring the intact rows of a resource into an empty database, under the same ID. */
  salvage(sql: Sql, id: number, onDamage: (error: DamageError) => void): Iterable<Uint8Array>;
  /** The IDs of the resources that have an intact row. */
  idsIn(sql: Sql): number[];
  /** The name for the rows of a resource whose own name is lost. */
  nameOfOrphan(id: number): string;
  /** The changes that end what processes hold in a resource, such as its locks, because none of them runs any more. */
  releases(sql: Sql, id: number): Iterable<Uint8Array>;
}
