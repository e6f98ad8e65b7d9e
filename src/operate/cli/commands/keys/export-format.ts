/**
 * The lines of a store's export: a header, the keys, and a trailer that counts them. This is a stored format, described
 * in `docs/internals/protocol/formats.md`. Every later release must read the files `test/operate/cli/keys-export-*.jsonl`.
 */

import { type BackupPoint, checkedStoreKey, type SavedKey } from "../../../../durable/keys/internal.ts";
import { counted } from "../../../../peer/observe/format.ts";
import { peerDefaults } from "../../../../protocol/core/config.ts";
import {
  asciiLine,
  checkedObject,
  checkFormat,
  type Fields,
  integerOf,
  lineOf,
  stringOf,
  timeMax,
} from "../queue/export-fields.ts";
import { checkCount, LineReader, type LineRules } from "../queue/line-reader.ts";

/** A new field of a key needs a new version, because a reader must not drop what it does not know. */
const formatVersion = 1;
/** No store gets this far, and a floor near the largest safe integer would leave no versions for later writes. */
const floorMax = 2 ** 52 + 2 ** 51;

/** What the first line says about the exported store. */
export interface Header extends BackupPoint {
  readonly store: string;
  /** The default for a new data directory. */
  readonly network?: string | undefined;
}

/** Writes the first line, which also names the format and its version. */
export function headerLine(header: Header): string {
  return lineOf({ format: "hearsay-keys", version: formatVersion, ...header });
}

/** Writes a key. Its value is JSON already, and is copied as it is. */
export function keyLine({ key, version, expiresAt, text }: SavedKey): string {
  return asciiLine(`${JSON.stringify({ key, version, expiresAt }).slice(0, -1)},"value":${text}}`);
}

/** Writes the last line. A reader treats an export without this line as incomplete. */
export function trailerLine(keys: number): string {
  return lineOf({ end: true, keys });
}

/** Validates the export of a store, and yields its keys. */
export class KeysReader extends LineReader<Header, SavedKey> {
  readonly #keys = new Set<string>();
  readonly #allowIncomplete: boolean;

  constructor(rules: Pick<LineRules, "source" | "allowIncomplete">) {
    super({ ...rules, noun: "value", maxBytes: peerDefaults.maxPayloadBytes });
    this.#allowIncomplete = rules.allowIncomplete;
  }

  /** What has been read so far, such as `3 keys`. */
  override get content(): string {
    return counted(this.#keys.size, "key");
  }

  protected override headerOf(fields: Fields): Header {
    checkFormat(fields, "keys", formatVersion);
    return {
      store: stringOf(fields, "store"),
      exportedAt: integerOf(fields, "exportedAt", 0, timeMax),
      floor: integerOf(fields, "floor", 0, floorMax),
      network: typeof fields.network === "string" && fields.network !== "" ? fields.network : undefined,
    };
  }

  protected override take(fields: Fields): SavedKey {
    checkedObject("a key", fields, ["key", "version", "expiresAt", "value"]);
    const key = checkedStoreKey(stringOf(fields, "key"));
    if (!("value" in fields)) throw new Error("value is missing");
    if (this.#keys.has(key)) throw new Error(`an earlier line has the key ${JSON.stringify(key)} too`);
    this.#keys.add(key);
    return {
      key,
      text: JSON.stringify(fields.value),
      version: "version" in fields ? integerOf(fields, "version", 0, this.header!.floor) : 0,
      expiresAt: "expiresAt" in fields ? integerOf(fields, "expiresAt", this.header!.exportedAt, timeMax) : undefined,
    };
  }

  protected override checkTrailer(fields: Fields): void {
    if (!this.#allowIncomplete) checkCount("key", integerOf(fields, "keys"), this.#keys.size);
  }
}
