/**
 * A large broadcast crosses a link in fragments, so that other frames can overtake it. The concatenated bodies of the
 * fragments form an inner stream of frames.
 */
import type { AckTiming } from "../../core/timing/ack-delay.ts";
import { type Field, record, varint } from "./fields.ts";

/** The frame type of a fragment. */
export const fragmentCode = 139;
/** The frame type of a fragment's acknowledgement. */
export const fragmentAckCode = 142;

/** The fields of an {@link AckTiming}. */
export const ackTimingFields = { sentAt: varint, delayMs: varint } as const;
/** The body of a fragment's ack. */
export const fragmentAckBody: Field<AckTiming> = record<AckTiming>(ackTimingFields);

/**
 * The maximum size of a fragment. It is large because each fragment costs an ack. The reader does not buffer a whole
 * fragment, but passes its bytes to the inner stream as they arrive.
 */
export const fragmentMaxBytes = 1_048_576;
