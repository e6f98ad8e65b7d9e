/**
 * What a provider supports. A caller may never have seen the provider's hello, so unlike the core's `Capabilities`,
 * these are inferred from its replies: see `offer-watch.ts`.
 */
export interface CallCapabilities {
  /** It advertises its responders and workers. Otherwise it may answer any topic that it has not refused. */
  readonly advertising: boolean;
  /** It understands requests to cancel a call. */
  readonly cancellation: boolean;
  /** It keeps pooled connections. Otherwise the lack of one does not mean that a handshake is stuck. */
  readonly pooling: boolean;
}

/** Release 0.3 and later. Assumed until a reply shows otherwise. */
export const currentCallCapabilities: CallCapabilities = { advertising: true, cancellation: true, pooling: true };

/** Release 0.2. */
export const legacyCallCapabilities: CallCapabilities = { advertising: false, cancellation: false, pooling: false };
