/** Reports work that takes long. */
import type { Output } from "./output.js";

/** Work within this time is not reported. */
const shortMs = 1_000;

/** Returns the promise's result. Prints `text` on stderr if that takes longer than a second. */
export async function withProgress<T>(output: Output, text: string, promise: Promise<T>): Promise<T> {
  const timer = setTimeout(() => output.note(`${text} …`), shortMs);
  try {
    return await promise;
  } finally {
    clearTimeout(timer);
  }
}
