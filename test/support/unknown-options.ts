/**
 * Fails a test that passes an option which Hearsay ignores, because it then does not test what it claims to.
 *
 * A test that expects the warning intercepts it, by replacing `process.emitWarning` or by giving its peer a logger.
 */
import { afterAll, afterEach, expect } from "vitest";

const unexpected: string[] = [];
/** Tests may replace the global one. */
const { setImmediate } = globalThis;

function record({ message }: Error): void {
  if (message.includes(" ignores the unknown option ")) unexpected.push(message);
}

async function expectNone(): Promise<void> {
  // Warnings are emitted in the next tick.
  await new Promise((resolve) => setImmediate(resolve));
  expect(unexpected.splice(0), "unknown options").toEqual([]);
}

process.on("warning", record);
afterEach(expectNone);
afterAll(() => expectNone().finally(() => process.off("warning", record)));
