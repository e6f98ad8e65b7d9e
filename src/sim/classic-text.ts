import type { ClassicMessage } from "../protocol/core/classic.ts";
import { encodeClassic } from "../protocol/wire/classic.ts";

/** The text that a simulated classic message would have on the wire, for pages that show it. */
export function classicTextOf(message: ClassicMessage): string {
  return new TextDecoder().decode(encodeClassic(message));
}
