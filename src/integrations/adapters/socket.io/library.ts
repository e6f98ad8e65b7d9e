/** Loads `socket.io-adapter`. With an old version, named imports would fail with an error that names no remedy. */
import * as library from "socket.io-adapter";

export const { Adapter, ClusterAdapter, MessageType } = library;

if (MessageType === undefined) {
  throw new Error("hearsay/socket.io needs socket.io 4.6 and socket.io-adapter 2.5.4, or newer: update both");
}
