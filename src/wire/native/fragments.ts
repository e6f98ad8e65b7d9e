/**
 * A large broadcast crosses a link in fragments, so that calls pass it. The bodies of all fragments are a second
 * sequence of frames. The core sees neither fragments nor their acks.
 */

/** The type of a fragment. */
export const fragmentCode = 139;
/** The reader of a fragment answers with this type. */
export const fragmentAckCode = 142;

/** Smaller frames travel whole. A full batch of small payloads is one of them. */
export const fragmentedAboveBytes = 131_072;

/** Each fragment costs an ack, so a fast link has large ones. A reader passes them on as they come. */
export const fragmentMaxBytes = 1_048_576;

/** Whether frames of this type pass fragments. The reliable lane has its own order, and slices its own payloads. */
export function passesFragments(type: unknown): boolean {
  return type === "direct" || type === "receipt" || type === "progress";
}
