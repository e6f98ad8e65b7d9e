/** `hearsay/otel`: spans for what a peer sends and handles, by OpenTelemetry's conventions for messaging. */

export { type PeerTracing, type TraceOptions, tracePeer } from "./trace-peer.ts";
