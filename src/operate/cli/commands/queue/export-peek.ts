/** Reads the header of an export ahead of the import, also from a pipe, which can be read only once. */
import type { Header } from "./export-format.ts";
import { ExportReader } from "./export-reader.ts";

/** An input whose first bytes have been read. */
export interface PeekedExport {
  readonly header: Header;
  /** The whole input, from its first byte. */
  readonly bytes: AsyncIterable<Uint8Array>;
}

/** Waits for the first line, and rejects with a usage failure unless it is a header. @param source - names the input */
export async function peekExport(input: AsyncIterable<Uint8Array>, source: string): Promise<PeekedExport> {
  const rest = input[Symbol.asyncIterator]();
  const start: Uint8Array[] = [];
  const reader = new ExportReader({ source, jobMaxBytes: 0, allowIncomplete: true });
  async function* untilHeader(): AsyncIterable<Uint8Array> {
    while (reader.header === undefined) {
      const next = await rest.next();
      if (next.done) return;
      start.push(next.value);
      yield next.value;
    }
  }
  async function* bytes(): AsyncIterable<Uint8Array> {
    yield* start;
    yield* { [Symbol.asyncIterator]: () => rest };
  }
  try {
    await reader.read(untilHeader()).next();
  } catch (error) {
    // Later lines are left to the import, which knows the queue's size limit.
    if (reader.header === undefined) throw error;
  }
  return { header: reader.header!, bytes: bytes() };
}
