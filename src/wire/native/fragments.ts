/**
 * A large broadcast crosses a link in fragments, so that other frames can overtake it. The bodies of all fragments are
 * a second sequence of frames.
 */
import type { AckTiming } from "../../core/timing/ack-delay.js";
import { type Field, record, varint } from "./fields.js";

/** The frame type of a fragment. */
export const fragmentCode = 139;
/** The frame type of a fragment's acknowledgement. */
export const fragmentAckCode = 142;

/** The fields of an {@link AckTiming}. */
export const ackTimingFields = { sentAt: varint, delayMs: varint } as const;
/** The body of a fragment's ack. Releases up to 0.5 leave it empty, and skip it. */
export const fragmentAckBody: Field<AckTiming> = record<AckTiming>(ackTimingFields);

/** Each fragment costs an ack, so a fast link has large ones. A reader passes them on as they come. */
export const fragmentMaxBytes = 1_048_576;
