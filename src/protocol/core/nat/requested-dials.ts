/**
 * Serves the NAT requests of other peers: tests their addresses, forwards reverse dial requests (`call` frames) as a
 * relay, and connects back. `reverse-dials.ts` and `dialability.ts` send these requests.
 *
 * To prevent abuse, a peer may only ask for dials to its own address, and never to one that is local to the dialing
 * machine.
 */

import type { ComponentContext } from "../component.ts";
import type { DownReason, LinkId, MeetingEffects } from "../effects.ts";
import type { PooledConnection } from "../links/connection.ts";
import type { ConnectionPool } from "../links/connection-pool.ts";
import type { HelloSelf } from "../links/hello.ts";
import { type Exchange, PendingExchanges } from "../links/pending-exchanges.ts";
import { type Address, isLinkLocal, isLoopback, isWildcard, splitAddress } from "../model/address.ts";
import type { PeerId } from "../model/identity.ts";
import type { Members } from "../model/members.ts";
import type { Call, DialOutcome, DialRequest, Message } from "../model/message.ts";
import { TokenBucket } from "../timing/rate-limits.ts";

/** What {@link RequestedDials} reads from other components. */
export interface RequestedDialsSources {
  readonly links: ConnectionPool;
  readonly members: Pick<Members, "get">;
  readonly meetings: MeetingEffects | undefined;
  readonly checkTimeoutMs: number;
}

/** Where the results of tests go, for the health checks. */
interface TestResults {
  readonly untested: { markFailed(id: PeerId): void; clearFailure(id: PeerId): void };
}

interface RequestedDial extends Exchange {
  readonly asker: PeerId;
  readonly address: Address;
  readonly since: number;
  /** Whether a reverse dial goes through a relay. Undefined for a test. */
  readonly isMeeting?: boolean;
  /** The link that gets the report of a test. Undefined for a reverse dial. */
  readonly reportTo: PooledConnection | undefined;
}

const callTimeoutMs = 3_000;
/** A test must end before the requester's timeout of three seconds. */
const testMaxMs = 2_500;
/** One request may arrive through several relays. Repeats within this time are ignored, unless the route changes. */
const sameCallMs = 1_000;
/** Keeps a new connection open until the requester has opened its channels. Without any channel, it would close. */
const lingerMs = 250;
const dialsMax = 128;

/**
 * Runs the dials that other peers have asked for. A test ends with a report at the first hello. A reverse dial lingers
 * as `parting`, until the requester has taken over the connection. Each peer gets one test at a time.
 *
 * Specification: docs/internals/protocol/connections.md, "NAT traversal".
 */
export class RequestedDials extends PendingExchanges<RequestedDial> {
  readonly #sources: RequestedDialsSources & TestResults;
  /** Rate limits for requested dials, because a malicious member could advertise a victim's address. */
  readonly #tests = new TokenBucket(10, 100);
  readonly #reverseDials = new TokenBucket(100, 1_000);
  #hasLeft = false;

  constructor(self: HelloSelf, sources: RequestedDialsSources & TestResults, io: ComponentContext<never>) {
    super("expire-requested-dials", callTimeoutMs, self, io);
    this.#sources = sources;
  }

  /** A peer wants to know whether it can be dialed. */
  onTestRequest(now: number, standing: PooledConnection, { address }: DialRequest): void {
    if (!this.#isAddressOf(standing, address)) return;
    if (!mayName(standing, address)) {
      // Report a failure without dialing. The peer may advertise a local address by mistake, and then needs relays.
      this.#report({ reportTo: standing, address }, "unreachable");
      return;
    }
    const asker = standing.hello.self.id;
    const isUnderWay = this.all.some((one) => one.asker === asker && one.reportTo !== undefined);
    if (isUnderWay || !this.#hasCapacity || !this.#tests.take(now, 1)) return;
    const timeoutMs = Math.min(testMaxMs, this.#sources.checkTimeoutMs);
    this.begin(now, this.io.dial(address), { asker, address, since: now, reportTo: standing, timeoutMs });
  }

  /** Handles a reverse dial request: connects back if it is for this peer, and otherwise forwards it as a relay. */
  onReverseDialRequest(now: number, standing: PooledConnection, call: Call): void {
    const { links, meetings } = this.#sources;
    const { to, from, meeting } = call;
    const isFromCaller = from.id === standing.hello.self.id;
    if (isFromCaller && !this.#isAddressOf(standing, from.address)) return;
    if (to === this.self.contact.id) this.#connectBack(now, standing, call);
    else if (!isFromCaller) return;
    else if (!links.sendTo(to, call)) links.sendOnConnection(standing, { type: "call-failed", to });
    else if (meeting !== undefined) meetings?.host(meeting);
  }

  /** Handles the hello on a link that was dialed at another peer's request. */
  receive(now: number, link: LinkId, message: Message): void {
    const dial = this.on(link)!;
    const isAsker = message.type === "hello" && message.self.id === dial.asker;
    if (isAsker && dial.reportTo === undefined) {
      dial.state = "parting";
      this.wait(now, dial, lingerMs);
      this.setTimer();
    } else {
      this.close(dial);
      this.#report(dial, isAsker ? "answered" : "replaced");
    }
  }

  leave(): void {
    this.#hasLeft = true;
    this.closeAll();
  }

  protected failed(_now: number, dial: RequestedDial, reason: DownReason): void {
    if (reason !== "local") this.#report(dial, outcomes[reason]);
  }

  get #hasCapacity(): boolean {
    return !this.#hasLeft && this.all.length < dialsMax;
  }

  /**
   * Whether an address belongs to the connection's peer. Its record counts too, because it may have moved since its
   * hello.
   */
  #isAddressOf({ hello: { self } }: PooledConnection, address: Address): boolean {
    return address === self.address || address === this.#sources.members.get(self.id)?.address;
  }

  #connectBack(now: number, relay: PooledConnection, { from, meeting }: Call): void {
    const address = meeting === undefined ? from.address : relay.hello.self.address;
    if (!mayName(relay, address)) return;
    const isMeeting = meeting !== undefined;
    const isSame = (one: RequestedDial) =>
      one.asker === from.id &&
      one.isMeeting === isMeeting &&
      one.state !== "parting" &&
      (now - one.since < sameCallMs || one.address === address);
    if (this.all.some(isSame) || !this.#hasCapacity || !this.#reverseDials.take(now, 1)) return;
    const link = meeting === undefined ? this.io.dial(address) : this.#sources.links.meet(address, meeting);
    if (link === undefined) return;
    this.begin(now, link, { asker: from.id, address, since: now, isMeeting, reportTo: undefined });
  }

  #report({ reportTo, address }: Pick<RequestedDial, "reportTo" | "address">, outcome: DialOutcome): void {
    if (reportTo === undefined) return;
    const { id } = reportTo.hello.self;
    // A stalled process keeps its connections. One that has lost them may have been killed, which explains the silence
    // too. Taking it for a stalled process behind NAT would make its callers wait for its whole declared pause.
    const isRunning = this.#sources.links.isPooledTo(id);
    if (isRunning && (outcome === "silent" || outcome === "unreachable")) this.#sources.untested.markFailed(id);
    else this.#sources.untested.clearFailure(id);
    this.#sources.links.sendOnConnection(reportTo, { type: "dial-report", address, outcome });
  }
}

/**
 * Whether a peer may request a dial to this address. Loopback and link-local addresses could reach private services
 * here, so they are allowed only if the request comes from loopback, or from that link-local address.
 */
function mayName({ remote }: PooledConnection, address: Address): boolean {
  const [from, to] = [splitAddress(remote).ip, splitAddress(address).ip];
  if (isLoopback(to) || isWildcard(address)) return isLoopback(from);
  return !isLinkLocal(to) || to === from;
}

const outcomes: Readonly<Record<Exclude<DownReason, "local">, DialOutcome>> = {
  refused: "refused",
  unreachable: "unreachable",
  timeout: "silent",
  reset: "hung-up",
  closed: "hung-up",
  garbage: "replaced",
  untrusted: "replaced",
};
