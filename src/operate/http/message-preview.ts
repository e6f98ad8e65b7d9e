/** The beginning of a message, for people. */

/** Length of a preview, in characters. */
const previewMax = 100;

/** The first 100 characters of a payload, with an ellipsis if more follow. Empty if it is not text. */
export function previewOf(payload: Uint8Array): string {
  try {
    // A character has at most four bytes. The last one may be incomplete.
    const bytes = payload.subarray(0, 4 * previewMax);
    const isCut = bytes.length < payload.length;
    const text = new TextDecoder("utf-8", { fatal: true }).decode(bytes, { stream: isCut });
    const start = text.length <= previewMax ? text : [...text].slice(0, previewMax).join("");
    return isCut || start.length < text.length ? `${start}…` : start;
  } catch {
    return "";
  }
}
