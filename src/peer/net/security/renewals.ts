/**
 * Replaces links whose proof is no longer valid, because a secret or an authority is no longer accepted, or a
 * certificate has expired. It replaces one link at a time, so that a peer always has others left.
 */
import type { Connection } from "../connections/connection.ts";
import type { Security } from "./security.ts";

/** The pause between replacing one link and the next. */
const pauseMs = 500;
/** After this time, a link is closed even if it was not replaced. */
const replacedAfterMaxMs = 5_000;

/** The owner of the links. */
export interface RenewalsOwner {
  /** All open links; none after the owner has stopped. */
  links(): Iterable<Connection>;
  /** Replaces a link, now or at a later call. With `isLate`, closes it in any case. */
  renew(connection: Connection, isLate: boolean): void;
}

/** Replaces the invalid links of one port whenever {@link Security.onRevalidate} is called. */
export function renewLinks(security: Security, owner: RenewalsOwner): void {
  /** The link that is being replaced, and since when. */
  let next: { readonly connection: Connection; readonly since: number } | undefined;
  let isPausing = false;
  const poll = () => {
    if (isPausing) return;
    const connection = [...owner.links()].find(
      ({ isAttached, proof }) => isAttached && proof !== undefined && !security.accepts(proof),
    );
    if (connection === undefined) return;
    const at = performance.now();
    if (next?.connection !== connection) next = { connection, since: at };
    owner.renew(connection, at - next.since >= replacedAfterMaxMs);
    isPausing = true;
    setTimeout(() => {
      isPausing = false;
      poll();
    }, pauseMs).unref();
  };
  security.onRevalidate = poll;
}
