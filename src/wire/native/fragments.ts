/**
 * A large broadcast crosses a link in fragments, so that other frames pass it. The bodies of all fragments are a second
 * sequence of frames.
 */

/** The type of a fragment. */
export const fragmentCode = 139;
/** The reader of a fragment answers with this type. */
export const fragmentAckCode = 142;

/** Each fragment costs an ack, so a fast link has large ones. A reader passes them on as they come. */
export const fragmentMaxBytes = 1_048_576;
