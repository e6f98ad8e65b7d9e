/** What a host may ask its replica about imports and backups. Each reply is JSON, unless it is a page or a chunk. */
import type { History, Recovery } from "../history.ts";

/** A queue or store of a history that has lost. */
export interface LostName {
  readonly name: string;
  /** Set if only this name has lost, to that of another service: the name under which the deployment keeps its data. */
  readonly keptAs?: string | undefined;
  /** See `ImportTerms.isNew`. */
  readonly isNew: boolean;
  readonly copies: number | undefined;
}

/** What is left to import from one folder. */
export interface ImportPlan {
  readonly path: string;
  /** The ID of the history that has lost. */
  readonly source: string;
  readonly isRelated: boolean;
  /** See `Note.hasDiverged`. */
  readonly hasDiverged?: boolean | undefined;
  readonly names: readonly LostName[];
  /** Why its files can't be read. It then has no names. */
  readonly damage?: string | undefined;
}

/** The moment that a snapshot for a backup shows. */
export interface BackupPoint extends Pick<Recovery, "index" | "term" | "now"> {
  readonly history: History;
  /** How far the deployment's clock was ahead of the machine's. */
  readonly skewMs: number;
  readonly names: readonly string[];
  /** The size of the snapshot. */
  readonly bytes: number;
}

/** The requests about the files of histories that have lost. */
export type ImportRequest =
  /** Replies with the paths of the folders that are still to be imported. */
  | { readonly op: "folders" }
  /** Opens a folder in the place of any other, and replies with its {@link ImportPlan}. */
  | { readonly op: "plan"; readonly path: string }
  /** Begins to read a name of the open folder, and replies with the present on that folder's clock. */
  | { readonly op: "begin"; readonly name: string; readonly mark: number; readonly pageBytes: number }
  /** Replies with its next command, or with no bytes after the last. */
  | { readonly op: "page" }
  /** Replies with the mark of the name that has been read to its end, and the count of its damaged rows. */
  | { readonly op: "mark" }
  /** Records that a name is imported. */
  | { readonly op: "done"; readonly name: string }
  /** Closes the open folder. If no name is left, it is never opened again. */
  | { readonly op: "close" };

/** The requests of a backup, which has an ID of its own choice. */
export type BackupRequest =
  /** Replies with a {@link BackupPoint}. @param isUnconfirmed - whether a replica that may lack data may answer */
  | { readonly op: "snapshot"; readonly backup: string; readonly isUnconfirmed: boolean }
  | { readonly op: "chunk"; readonly backup: string; readonly offset: number; readonly maxBytes: number }
  | { readonly op: "release"; readonly backup: string };

/** Any of these requests. */
export type RescueRequest = ImportRequest | BackupRequest;

/** The bytes of a reply in JSON. */
export function jsonReply(value: unknown): Uint8Array {
  return Buffer.from(JSON.stringify(value ?? null));
}
