/** The public types of a peer's counters. A peer sets all of them, but test doubles for earlier releases lack some. */
import type { PeerCounters as CoreCounters } from "../core/peer-events.js";
import type { Added } from "./added.js";

type Later = Pick<CoreCounters, "dials" | "checks" | "repairs" | "crossZoneBytes">;
type Earlier = Omit<CoreCounters, keyof Later>;

// biome-ignore lint/suspicious/noExplicitAny: code for 0.3 reads each counter as a number, and code for 0.4 may assign undefined.
type Lenient = { readonly [Name in keyof Later]: any };

/** What a peer has counted since its start. Each counter is a number. Use this type for test doubles. */
export interface PeerCounters extends Earlier, Lenient {}

/** {@link PeerCounters} as `Peer.counters` returns them, with exact types. */
export interface PeerCounterValues extends Earlier, Added<Later> {}
