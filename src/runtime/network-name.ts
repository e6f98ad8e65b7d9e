/** Names that keep networks apart. */

/** The default name of a network. */
export const defaultNetwork = "hearsay";

/** Longest name of a network, in bytes of UTF-8. */
export const maxNetworkBytes = 255;
