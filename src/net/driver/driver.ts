/**
 * Runs one core over TCP: sockets become links, bytes become messages, and one timer serves all deadlines.
 *
 * One port serves both dialects. The dialer speaks first, and its first bytes show the dialect. Then the core is told
 * of the link. Classic connections have a short life, because nothing in the classic protocol takes longer; this also
 * ends silent and half-open ones. Native connections stay, and the core checks whether the other side still answers.
 *
 * Messages from the core are written after all input that came together: one read of a socket, or all calls of an
 * application before it returns to the event loop. A busy link is written to at most once a millisecond, so that many
 * messages share the cost.
 */

import { createServer, type Server, Socket } from "node:net";
import type { TLSSocket } from "node:tls";
import type { Core, Dialect, DownReason, Effects, LinkId } from "../../core/effects.js";
import { type Address, isLoopback, joinAddress, splitAddress } from "../../core/model/address.js";
import type { AckTiming } from "../../core/timing/ack-delay.js";
import { LocalLoad } from "../../core/timing/local-load.js";
import { defaultMaxPayloadBytes, distrustNotice } from "../../wire/native.js";
import { isolated, isolatedTimeout } from "../platform/async-context.js";
import { ClassicConnection, type ClassicOwner } from "../connections/classic-connection.js";
import { now } from "../platform/clock.js";
import type { AnyMessage, Connection } from "../connections/connection.js";
import { Deadlines } from "../connections/deadlines.js";
import type { DialectOptions } from "./dialect-options.js";
import { warnOfFakeTimers } from "../platform/fake-timers.js";
import { FaultInjection, type FaultTarget } from "../faults/fault-injection.js";
import { HandshakeDeadlines, handshakeMaxMs } from "../handshakes/handshake-deadlines.js";
import { endWith } from "../connections/end-with.js";
import { listen } from "../addresses/listen.js";
import { lookupOthers } from "../addresses/lookup-others.js";
import { Meetings } from "../connections/relay-sockets.js";
import { NativeConnection, type NativeLimits, type NativeOwner } from "../connections/native-connection.js";
import { afterMicrotasks, inNextTurn } from "../platform/next-turn.js";
import { OwnIp } from "../addresses/own-ip.js";
import { type DetectionOwner, ProtocolDetection } from "../handshakes/protocol-detection.js";
import { PublishLoop } from "../pacing/publish-loop.js";
import { systemRandom } from "../platform/random.js";
import { ReadBreak } from "../pacing/read-break.js";
import { ReadSlices } from "../pacing/read-slices.js";
import type { Turned } from "../connections/refusals.js";
import { renewLinks } from "../security/renewals.js";
import type { Proof, Security } from "../security/security.js";
import { TlsAcceptor, type TlsAcceptorOwner } from "../handshakes/tls-acceptor.js";
import { downReasonOf, isLocalIp, leadsBack, localAddressFor, remoteAddress } from "../addresses/socket-address.js";
import { StallWatch } from "../pacing/stall-watch.js";
import { TlsHandshakes } from "../handshakes/tls-handshakes.js";
import { WriteCoalescing } from "../pacing/write-coalescing.js";

/** Receives the events of a driver, and those of its core. */
export interface DriverOwner<Event> {
  /** An event of the core. Must not call the driver: the core is still handling an input. */
  event(event: Event): void;
  turned(turned: Turned): void;
  /** This process was stopped or blocked for this many milliseconds. */
  late?(forMs: number): void;
}

/** TCP probes a connection that is idle for this long. NATs and firewalls forget idle ones, some within a minute. */
const keepAliveMs = 20_000;
/** Node.js rounds its clock in another way, and may fire a millisecond early. Timers from this length on allow for that. */
const roundedUpMs = 20;
/** Longer stalls are reported to operators. No deadline depends on this. */
const reportedStallMs = 500;
/** The least time between two looks for incomplete TLS records. */
const recordPollMs = 250;

/** One core on real sockets. */
export class Driver<C extends Core<AnyMessage>, Event>
  implements ClassicOwner, NativeOwner, DetectionOwner, TlsAcceptorOwner
{
  inputAt = 0;
  readonly stalls = new StallWatch();
  readonly readBreak = new ReadBreak();
  readonly reads = new ReadSlices(this.stalls);
  readonly writes = new WriteCoalescing(() => this.#settle());
  readonly publishLoop = new PublishLoop();
  readonly faults: FaultInjection;
  readonly #options: DialectOptions;
  readonly #limits: NativeLimits;
  readonly #owner: DriverOwner<Event>;
  readonly #server: Server;
  /** Separate from the core's, which learns of a stall only if one of the core's timers was due. */
  readonly #load = new LocalLoad();
  readonly #random = systemRandom();
  readonly #connections = new Map<LinkId, Connection>();
  /** Undefined if only the classic dialect is spoken. */
  readonly #detection: ProtocolDetection | undefined;
  /** Deadlines of classic connections, and of dials until TCP has connected. */
  readonly #lives: HandshakeDeadlines<Connection>;
  /** Deadlines of dials from then on, until the end of the TLS handshake. */
  readonly #securing: HandshakeDeadlines<Connection>;
  /** Handshakes that have outlasted that deadline while the core, which has its own, still waited for them. */
  readonly #awaited: HandshakeDeadlines<Connection>;
  /** Native connections that the core has closed. */
  readonly #lingering: Deadlines<Connection>;
  /** Classic connections whose text may be complete. */
  readonly #settling: Deadlines<ClassicConnection>;
  /** Whether `#settle` will run after the current code. */
  #isFlushing = false;
  /** Native connections whose congestion has changed, which the core does not know yet. */
  #changed: NativeConnection[] = [];
  /** Answers TLS handshakes; undefined without a secret or certificate. */
  readonly #tlsAcceptor: TlsAcceptor | undefined;
  readonly #handshakes = new TlsHandshakes();
  #polledAt = 0;
  readonly #meetings = new Meetings();
  /** Dials that are on their way to a meeting, and that the core has not closed. */
  readonly #visiting = new Set<LinkId>();
  /** Undefined if the core's address is fixed. */
  readonly #ownIp: OwnIp | undefined;
  #core!: C;
  #nextLink = 1;
  #timer: NodeJS.Timeout | undefined;
  #timerAt = Number.POSITIVE_INFINITY;
  #timerSetAt = 0;
  #isTimerDeferred = false;
  /** The earliest deadline of a connection, or an earlier time. Most of the time there is none, and none is looked for. */
  #deadlineAt = Number.POSITIVE_INFINITY;
  #isClosed = false;
  #isUnref = false;
  #onEmpty: (() => void) | undefined;

  private constructor(options: DialectOptions, owner: DriverOwner<Event>, server: Server) {
    const { maxPayloadBytes, queueMaxBytes = 1_048_576, dialects = ["classic"] } = options;
    const largestBytes = maxPayloadBytes ?? defaultMaxPayloadBytes;
    const queueHardMaxBytes = options.queueHardMaxBytes ?? 16 * queueMaxBytes + largestBytes;
    this.#options = { ...options, dialects };
    this.#limits = { maxPayloadBytes, queueMaxBytes, queueHardMaxBytes };
    this.#owner = owner;
    this.#server = server;
    this.faults = new FaultInjection(this.#faultTarget(), options.wires);
    const { connectionLifeMs: lifeMs = 10_000 } = options;
    this.#lives = new HandshakeDeadlines(lifeMs, this.#load, lifeMs);
    this.#securing = new HandshakeDeadlines(lifeMs, this.#load);
    this.#awaited = new HandshakeDeadlines(Math.max(0, handshakeMaxMs - lifeMs), this.#load, 0);
    this.#settling = new Deadlines(options.settleMs ?? 150);
    this.#lingering = new Deadlines(options.lingerMs ?? 1_000);
    if (options.security !== undefined) {
      renewLinks(options.security, {
        links: () => (this.#isClosed ? [] : this.#connections.values()),
        renew: (connection, isLate) => this.#renew(connection, isLate),
      });
      this.#tlsAcceptor = new TlsAcceptor(options.security, this, this.#load);
    }
    if (options.guessedIp !== undefined) {
      this.#ownIp = new OwnIp(options.guessedIp, options.host === "0.0.0.0", (ip, before) =>
        this.faults.run(() => this.#moved(ip, before)),
      );
    }
    if (dialects.includes("native")) {
      const { undecidedMax = 256, undecidedLifeMs = 3_000 } = options;
      this.#detection = new ProtocolDetection(this, { undecidedMax, undecidedLifeMs }, this.#load);
    }
  }

  /**
   * Starts to listen, and then creates the core. The effects for the core are plain functions, so they can be wrapped.
   *
   * @throws {@link ListenError} if it can't listen there
   */
  static async start<C extends Core<AnyMessage>, Event>(
    options: DialectOptions,
    owner: DriverOwner<Event>,
    make: (effects: Effects<AnyMessage, Event>, port: number) => C,
  ): Promise<Driver<C, Event>> {
    const server = createServer({
      allowHalfOpen: true,
      noDelay: true,
      keepAlive: true,
      keepAliveInitialDelay: keepAliveMs,
    });
    server.maxConnections = options.connectionsMax ?? 4_096;
    await listen(server, options).catch((error: unknown) => {
      options.security?.onClose?.();
      throw error;
    });
    const driver = new Driver<C, Event>(options, owner, server);
    driver.#core = make(driver.#effects(), driver.port);
    server.on("connection", (socket) => driver.#accept(socket));
    server.on("drop", (dropped) => {
      owner.turned({ remote: remoteAddress(dropped ?? {}) ?? "unknown", why: "too-many-connections" });
    });
    server.on("error", () => {
      // Accepting failed for lack of sockets. The kernel keeps the connection waiting, and Node.js tries again.
    });
    driver.#schedule();
    return driver;
  }

  get port(): number {
    const bound = this.#server.address();
    return typeof bound === "object" && bound !== null ? bound.port : 0;
  }

  get isInPublishLoop(): boolean {
    return this.publishLoop.isRunning;
  }

  get connections(): number {
    return this.#connections.size + (this.#detection?.size ?? 0) + this.#meetings.size;
  }

  /** Whether other machines can connect without encryption. */
  get isExposed(): boolean {
    const { host, security, acceptsPlain = false, dialects = [] } = this.#options;
    const takesPlain = security === undefined || acceptsPlain || dialects.includes("classic");
    return takesPlain && (host === undefined || !isLoopback(host));
  }

  /** Bytes that wait to be written on a link; undefined for classic and unknown links. */
  queuedBytes(link: LinkId): number | undefined {
    const connection = this.#connections.get(link);
    return connection instanceof NativeConnection ? connection.queuedBytes : undefined;
  }

  /** What the handshake of a link has proven; undefined without encryption. */
  proofOn(link: LinkId): Proof | undefined {
    return this.#connections.get(link)?.proof;
  }

  /** The core, for reading only. Changes go through {@link call}. */
  get core(): C {
    return this.#core;
  }

  /** Gives the core an input from the application: start, publish, leave. Must not be called within an effect. */
  call<T>(input: (core: C, now: number) => T): T {
    warnOfFakeTimers();
    const result = input(this.#core, this.#inputTime());
    if (this.#changed.length > 0) this.#tellCongestion();
    // Applications often publish in a loop. All messages of a loop are written together, after it.
    if (this.writes.hasNew) this.#settleSoon();
    else this.#setTimer();
    return result;
  }

  /** Like {@link call}, after the sockets and timers of the process have had their turn. Effects may call it. */
  callLater(input: (core: C, now: number) => void): void {
    inNextTurn(() => this.faults.run(() => this.#isClosed || this.call(input)));
  }

  /** Lets the process end while this driver runs. Its timers never keep the process running, only its sockets do. */
  unref(): void {
    this.#isUnref = true;
    this.#server.unref();
    this.#meetings.unref();
    for (const connection of this.#connections.values()) connection.unref();
  }

  /** Closes the driver. Sent messages still go out, for at most `limitMs`. */
  async close(limitMs = 500): Promise<void> {
    if (this.#isClosed) return;
    this.faults.thaw();
    this.writes.flushAll();
    this.#stop();
    const closed = new Promise<void>((resolve) => this.#server.close(() => resolve()));
    const empty = new Promise<void>((resolve) => {
      this.#onEmpty = resolve;
    });
    this.#detection?.clear();
    for (const connection of this.#connections.values()) {
      if (!connection.isKnown && !this.#handshakes.isUnderWay(connection)) continue;
      connection.isKnown = false;
      connection.unblock();
      connection.close();
    }
    if (this.#connections.size === 0) this.#onEmpty?.();
    const limit = setTimeout(() => {
      for (const connection of this.#connections.values()) connection.destroy();
      this.#tlsAcceptor?.destroy();
    }, limitMs);
    await Promise.all([closed, empty]);
    clearTimeout(limit);
  }

  /** Ends like a killed process: closes every socket at once, and tells nobody. */
  crash(): void {
    if (this.#isClosed) return;
    this.#stop();
    this.#server.close();
    this.#detection?.clear();
    for (const connection of this.#connections.values()) connection.destroy();
    this.#tlsAcceptor?.destroy();
    this.#connections.clear();
  }

  #faultTarget(): FaultTarget {
    return {
      port: this.port,
      connections: () => this.#connections.values(),
      suspend: () => {
        this.#meetings.setFrozen(true);
        clearTimeout(this.#timer);
        this.writes.stop();
      },
      resume: () => {
        this.#meetings.setFrozen(false);
        if (!this.#isClosed) this.#wake();
      },
      flush: () => this.writes.flushAll(),
    };
  }

  #stop(): void {
    this.#isClosed = true;
    clearTimeout(this.#timer);
    this.#timerAt = Number.POSITIVE_INFINITY;
    this.writes.stop();
    this.stalls.stop();
    this.#settling.clear();
    this.#meetings.destroy();
    this.#ownIp?.stop();
    this.faults.stop();
    this.#options.security?.onClose?.();
  }

  #effects(): Effects<AnyMessage, Event> {
    const own: Dialect = this.#detection === undefined ? "classic" : "native";
    return {
      dial: (address, dialect = own) => this.#dial(address, dialect),
      send: (link, message) => this.#connections.get(link)?.send(message),
      end: (link) => this.#known(link)?.end(),
      close: (link) => {
        this.#handshakes.cancel(link);
        this.#visiting.delete(link);
        const connection = this.#known(link);
        if (connection === undefined) return;
        connection.isKnown = false;
        if (!this.#handshakes.isUnderWay(connection)) connection.close();
      },
      notify: (event) => this.#owner.event(event),
      isConnecting: (link) => this.#connections.get(link)?.isConnecting === true,
      stalledMs: () => this.stalls.stalledMs,
      fragments: {
        canAwaitAcks: (link) => this.#native(link)?.canAwaitAcks === true,
        send: (link, message, from, to) => this.#native(link)?.sendFragment(message, from, to),
        requestAck: (link) => this.#native(link)?.requestAck(),
      },
      meetings: {
        dial: (relay, name) => this.#dialMeeting(relay, name),
        accept: (relay, name) => this.#visit(relay, name, false, (met) => met instanceof Error || this.#accept(met)),
        host: (name) => this.#meetings.host(name),
      },
    };
  }

  #dialMeeting(relay: Address, name: string): LinkId {
    const link = this.#nextLink++;
    this.#visiting.add(link);
    this.#visit(relay, name, true, (met) => {
      const at = this.#isClosed ? 0 : this.#inputTime();
      const isWanted = this.#visiting.delete(link) && !this.#isClosed;
      if (!(met instanceof Error)) {
        if (isWanted) this.#connect(link, relay, "native", this.#options.security, met);
        else met.destroy();
      } else if (isWanted) {
        this.#core.linkDown(at, link, downReasonOf(met));
        this.#settle();
      }
    });
    return link;
  }

  #visit(relay: Address, name: string, speaksFirst: boolean, done: (met: Socket | Error) => void): void {
    const { ip, port } = splitAddress(relay);
    const to = { host: ip, port, ...localAddressFor(ip, this.#options.localIp) };
    const tell = (met: Socket | Error) => this.faults.run(() => done(met));
    if (this.#isAbroad(ip))
      process.nextTick(tell, new Error("without a secret, this peer connects only to this machine"));
    else
      isolated(() =>
        this.#meetings.visit({ ...to, keepAlive: true, keepAliveInitialDelay: keepAliveMs }, name, speaksFirst, tell),
      );
  }

  #isAbroad(ip: string): boolean {
    return this.#options.isConfined === true && !isLoopback(ip) && !isLocalIp(ip);
  }

  /** Connections from the old IP are dead, and TCP would need minutes to say so. */
  #moved(ip: string, before: string): void {
    const stale = [...this.#connections.values()].filter(({ localIp }) => localIp === before);
    this.call((core, at) => core.moved?.(at, joinAddress(ip, this.port)!));
    for (const connection of stale) {
      this.down(connection, "local");
      connection.destroy();
    }
  }

  #native(link: LinkId): NativeConnection | undefined {
    const connection = this.#connections.get(link);
    return connection instanceof NativeConnection ? connection : undefined;
  }

  #known(link: LinkId): Connection | undefined {
    const connection = this.#connections.get(link);
    return connection?.isKnown ? connection : undefined;
  }

  #dial(address: Address, dialect: Dialect): LinkId {
    const link = this.#nextLink++;
    isolated(() => this.#connect(link, address, dialect, dialect === "native" ? this.#options.security : undefined));
    return link;
  }

  /** @param met - a socket that already leads to the other side, through the relay at `address` */
  #connect(link: LinkId, address: Address, dialect: Dialect, security: Security | undefined, met?: Socket): void {
    if (security !== undefined && met === undefined && this.#handshakes.queue(address, link)) return;
    const { ip, port } = splitAddress(address);
    const lookup = lookupOthers(
      port,
      this.#random,
      (found) => leadsBack(this.#server.address(), found, port),
      (ips) => this.#resolved(address, ips),
    );
    const to = { host: ip, port, lookup, ...localAddressFor(ip, this.#options.localIp) };
    const isCut = met === undefined && this.faults.isCut(port);
    // TLS dials by itself. If the path is cut, it gets a socket that dials later.
    const isOwnSocket = security === undefined || isCut;
    const plain = met ?? (isOwnSocket ? new Socket({ allowHalfOpen: true }).setNoDelay(true) : undefined);
    const socket = security?.dial(plain === undefined ? to : { socket: plain }) ?? plain!;
    const connection = this.#open(link, socket, address, dialect, false);
    const isAbroad = this.#isAbroad(ip);
    if (isAbroad) this.turned({ remote: address, why: "other-machine" });
    if (isAbroad || !this.#options.dialects?.includes(dialect)) {
      // With a secret, the classic dialect is off. Otherwise attackers could break encrypted links to force plain text.
      process.nextTick(() => this.down(connection, "untrusted"));
      socket.destroy();
      return;
    }
    if (isCut) connection.block(() => (connection.isKnown ? plain!.connect(to) : socket.destroy()));
    else if (met === undefined) plain?.connect(to);
    // Not earlier: before it dials, a socket has no handle, and `unref` would only work after the connection is made.
    if (this.#isUnref) connection.unref();
    this.#lives.start(connection, now());
    this.#schedule();
    if (security === undefined) {
      if (met === undefined) socket.once("connect", () => this.#connected(connection, socket));
      else this.#connected(connection, socket);
    } else {
      const { marks } = security;
      if (met !== undefined) this.#startSecuring(connection);
      else {
        socket.once("connect", () => {
          this.#handshakes.begin(connection);
          this.#startSecuring(connection);
        });
      }
      socket.once("secureConnect", () => {
        this.#complete(connection);
        connection.proof = this.#proofOf(socket as TLSSocket, marks, address);
        if (connection.proof !== undefined) this.#connected(connection, socket);
        else {
          // Ends without a reset, so that the other side gets this side's certificate, and can name the cause too.
          this.down(connection, "untrusted");
          endWith(socket, distrustNotice());
        }
        this.#dialQueued(connection);
      });
      socket.once("error", (error) => {
        if (downReasonOf(error) !== "untrusted") return;
        if (!this.#options.acceptsPlain) this.turned({ remote: address, why: "handshake-failed", error });
        else if (met === undefined && connection.isKnown && connection.proof === undefined && !this.#isClosed) {
          // The other side does not encrypt, and that is allowed. For the core, the link stays the same.
          connection.isKnown = false;
          this.#connect(link, address, dialect, undefined);
        }
      });
    }
  }

  #startSecuring(connection: Connection): void {
    this.#lives.stop(connection);
    this.#securing.start(connection, now());
    this.#schedule();
  }

  /** A handshake is complete. If the core has given up on it, the next dial to that address gets the connection. */
  #complete(connection: Connection): void {
    // An overdue timer may give up on it right now.
    if (!this.#isClosed && !this.faults.isFrozen) this.#inputTime();
    const link = this.#handshakes.complete(connection);
    if (link === undefined || this.#isClosed) return;
    this.#connections.delete(connection.link);
    this.#connections.set(link, connection);
    connection.link = link;
    connection.isKnown = true;
  }

  /** A handshake has ended. The first dial that still waits makes a connection, and the others wait for that one. */
  #dialQueued(connection: Connection): void {
    this.faults.run(() => {
      if (this.#isClosed) return;
      const [link, ...others] = this.#handshakes.end(connection);
      if (link === undefined) return;
      this.#connect(link, connection.remote, "native", this.#options.security);
      this.#handshakes.handOver(this.#connections.get(link)!, others);
    });
  }

  /** The proven identity of a dialed peer. If there is none, reports the cause and returns undefined. */
  #proofOf(socket: TLSSocket, marks: readonly string[], remote: Address): Proof | undefined {
    const judged = this.#options.security!.judge(socket, false, marks);
    if (!("why" in judged)) return judged;
    this.turned({ remote, ...judged });
    return undefined;
  }

  /** Tells the core all addresses that a name stands for. */
  #resolved(name: Address, ips: readonly string[]): void {
    if (this.#isClosed || this.faults.isFrozen) return;
    const { port } = splitAddress(name);
    const addresses = ips.map((ip) => joinAddress(ip, port)!);
    this.call((core, at) => core.resolved?.(at, name, addresses));
  }

  #connected(connection: Connection, socket: Socket): void {
    this.faults.dialed(socket);
    this.faults.run(() => {
      if (connection.dialect === "native") {
        socket.setKeepAlive(true, keepAliveMs);
        this.#ownIp?.connected(socket);
      }
      if (connection.isKnown) this.#up(connection);
      else connection.close();
    });
  }

  #accept(socket: Socket): void {
    if (this.#isUnref) socket.unref();
    this.faults.run(() => {
      const remote = remoteAddress(socket);
      if (remote === undefined || this.#isClosed) socket.destroy();
      else if (this.#detection === undefined) this.#welcome(socket, remote, "classic");
      else {
        this.#detection.add(socket, remote, now());
        // A socket from a meeting is paused.
        socket.resume();
        this.#schedule();
      }
    });
  }

  decided(socket: Socket, remote: Address, dialect: Dialect | "tls" | "meeting", first: Uint8Array): void {
    if (this.faults.isFrozen) socket.pause();
    this.faults.run(() => this.#route(socket, remote, dialect, first));
  }

  #route(socket: Socket, remote: Address, dialect: Dialect | "tls" | "meeting", first: Uint8Array): void {
    const { dialects, security, acceptsPlain } = this.#options;
    const isPlain = dialect === "native" && security !== undefined;
    if (dialect === "meeting") this.#meetings.receive(socket, first);
    else if (dialect === "tls" && this.#tlsAcceptor !== undefined) {
      this.#tlsAcceptor.answer(socket, remote, first);
      this.#schedule();
    } else if (dialect !== "tls" && dialects?.includes(dialect) && (!isPlain || acceptsPlain)) {
      this.#welcome(socket, remote, dialect).take(first);
    } else {
      this.turned({ remote, why: isPlain ? "not-encrypted" : dialect === "tls" ? "encrypted" : "not-spoken" });
      if (isPlain || dialect === "tls") endWith(socket, distrustNotice());
      else socket.destroy();
    }
  }

  proven(socket: TLSSocket, remote: Address, proof: Proof): void {
    if (this.#isClosed) socket.destroy();
    else if (this.faults.isFrozen) this.faults.run(() => this.proven(socket, remote, proof));
    else this.#welcome(socket, remote, "native", proof);
  }

  /** Neighbors say goodbye first. If a link just ended, both sides would check whether the other one is dead. */
  #renew(connection: Connection, isLate: boolean): void {
    if (this.faults.isFrozen) return;
    if (isLate || this.#core.renew?.(this.#inputTime(), connection.link) !== true) {
      this.down(connection, "closed");
      connection.close();
    }
    this.#settle();
  }

  #welcome(socket: Socket, remote: Address, dialect: Dialect, proof?: Proof): Connection {
    if (dialect === "native") this.#ownIp?.connected(socket);
    const connection = this.#open(this.#nextLink++, socket, remote, dialect, true);
    connection.proof = proof;
    if (dialect === "classic") this.#lives.start(connection, now());
    this.#up(connection);
    this.#schedule();
    return connection;
  }

  #open(link: LinkId, socket: Socket, remote: Address, dialect: Dialect, isInbound: boolean): Connection {
    const connection =
      dialect === "native"
        ? new NativeConnection(this, this.#limits, socket, link, remote, isInbound)
        : new ClassicConnection(this, socket, link, remote, isInbound);
    this.#connections.set(link, connection);
    // The socket may have been accepted before `unref` was called.
    if (isInbound && this.#isUnref) connection.unref();
    return connection;
  }

  #up(connection: Connection): void {
    const at = this.#inputTime();
    if (this.#isClosed || !connection.isKnown) return;
    if (connection instanceof NativeConnection) {
      this.#lives.stop(connection);
      this.#securing.stop(connection);
      this.#awaited.stop(connection);
      connection.open();
    }
    this.#core.linkUp(at, connection.link, connection.remote, connection.dialect);
    this.#settle();
  }

  received(from: Connection, messages: readonly AnyMessage[]): void {
    if (this.#isClosed) return;
    const core = this.#core;
    const { link } = from;
    // What an overdue timer sends shares its writes with the replies to these messages.
    const at = this.#inputTime(this.#runTimers);
    for (let i = 0; i < messages.length && from.isOpen; i++) core.receive(at, link, messages[i]!);
    const last = messages[messages.length - 1];
    if (last?.type === "direct" && last.kind === "question" && core.nextWake < this.#timerAt) this.#setTimerLater();
    if (last?.type === "straight-receipt") this.publishLoop.acked();
    // Waiting subscribers go first: a receipt can wait for them, but a relayed batch must not.
    if (this.writes.hasNew && last?.type === "straight") this.#settleSoon();
    else this.#settle();
  }

  fragmentsAcked(connection: NativeConnection, acks: readonly (AckTiming | undefined)[]): void {
    if (this.#isClosed) return;
    const at = this.#inputTime();
    for (const timing of acks) if (connection.isOpen) this.#core.fragmentAcked?.(at, connection.link, timing);
    this.#settle();
  }

  receiving(connection: NativeConnection): void {
    if (!this.#isClosed) this.call((core, at) => connection.isOpen && core.receiving?.(at, connection.link));
  }

  ended(connection: Connection): void {
    const at = this.#inputTime();
    if (this.#isClosed || !connection.isKnown) return;
    this.#core.linkEnded(at, connection.link);
    this.#settle();
  }

  down(connection: Connection, reason: DownReason): void {
    const at = this.#inputTime();
    if (!connection.isKnown) return;
    connection.isKnown = false;
    if (this.#isClosed) return;
    this.#core.linkDown(at, connection.link, reason);
    this.#settle();
  }

  closed(connection: Connection): void {
    if (this.#connections.get(connection.link) === connection) this.#connections.delete(connection.link);
    this.#lives.stop(connection);
    this.#securing.stop(connection);
    this.#awaited.stop(connection);
    this.#lingering.stop(connection);
    if (connection instanceof ClassicConnection) this.settled(connection);
    this.#dialQueued(connection);
    if (this.#connections.size === 0) this.#onEmpty?.();
  }

  settling(connection: ClassicConnection): void {
    if (this.#isClosed) return;
    this.#settling.start(connection, now());
    this.#schedule();
  }

  settled(connection: ClassicConnection): void {
    this.#settling.stop(connection);
  }

  lingers(connection: NativeConnection): void {
    this.#lingering.start(connection, now());
    this.#schedule();
  }

  congestionChanged(connection: NativeConnection): void {
    this.#changed.push(connection);
    // This may happen outside of an input. Then nothing else would tell the core.
    this.#settleSoon();
  }

  turned(turned: Turned): void {
    this.#owner.turned(turned);
  }

  /** Calls `#settle` after the code that runs now. */
  #settleSoon(): void {
    if (this.#isFlushing) return;
    this.#isFlushing = true;
    void Promise.resolve().then(this.#settleNow);
  }

  readonly #settleNow = (): void => {
    this.#isFlushing = false;
    this.#settle();
  };

  /** After an input: writes what the core has sent, and sets the timer. */
  #settle(): void {
    if (this.#isClosed || this.faults.isFrozen) return;
    while (this.writes.hasNew || this.#changed.length > 0) {
      this.writes.flush();
      if (this.#changed.length > 0) this.#tellCongestion();
    }
    this.#setTimer();
  }

  #tellCongestion(): void {
    const changed = this.#changed;
    this.#changed = [];
    for (const connection of changed) {
      if (connection.takeCongestion())
        this.#core.congested?.(this.#inputTime(), connection.link, connection.isCongested);
    }
  }

  /** Only moves the timer to an earlier time. Node.js wakes up for its earliest timer even after that was cleared. */
  #setTimer(): void {
    const next = Math.min(this.#core.nextWake, this.#deadlineAt);
    if (next >= this.#timerAt || this.#isTimerDeferred || this.#isClosed || this.faults.isFrozen) return;
    const at = now();
    // Node.js keeps the list of a cleared timer unless that was referenced, and would wake up for the empty list.
    clearTimeout(this.#timer?.ref());
    this.#timerAt = next;
    this.#timerSetAt = at;
    const delayMs = next - at < roundedUpMs ? Math.max(0, next - at) : next - at + 1;
    // Timers can't hold longer delays. Waking too early does no harm.
    this.#timer = isolatedTimeout(this.#wake, Math.min(delayMs, 2_000_000_000));
  }

  /** Sets the timer after all microtasks. A prompt answer carries the ack of its question, which then needs no timer. */
  #setTimerLater(): void {
    if (this.#isTimerDeferred) return;
    this.#isTimerDeferred = true;
    const set = (): void => {
      this.#isTimerDeferred = false;
      this.#setTimer();
    };
    afterMicrotasks(set);
  }

  /** Call it after a deadline of a connection has started. */
  #schedule(): void {
    this.#deadlineAt = Math.min(
      this.#settling.next,
      this.#lingering.next,
      this.#lives.next,
      this.#securing.next,
      this.#awaited.next,
      this.#detection?.next ?? Number.POSITIVE_INFINITY,
      this.#tlsAcceptor?.next ?? Number.POSITIVE_INFINITY,
    );
    if (this.#core !== undefined) this.#setTimer();
  }

  /**
   * The time for an input to the core. If the core's timer is due, it runs first, and may close links. After a pause,
   * Node.js reads sockets before it runs timers. But the core must know of the pause before it judges old messages.
   */
  #inputTime(wake: () => void = this.#wake): number {
    this.inputAt = now();
    if (this.inputAt > this.#timerAt) {
      wake();
      this.inputAt = now();
    }
    return this.inputAt;
  }

  readonly #wake = (): void => {
    this.#runTimers();
    this.#settle();
  };

  readonly #runTimers = (): void => {
    const at = now();
    this.inputAt = at;
    const byMs = Math.max(0, at - Math.max(this.#timerAt, this.#timerSetAt));
    this.#load.timerFired(at, byMs);
    if (byMs > reportedStallMs) this.#owner.late?.(byMs);
    this.#timerAt = Number.POSITIVE_INFINITY;
    if (this.#core.nextWake <= at) this.#core.wake(at);
    if (this.#deadlineAt <= at) this.#expire(at);
    if (this.#options.security !== undefined && at - this.#polledAt >= recordPollMs) this.#pollRecords(at);
  };

  /** It needs no timer of its own, because the core wakes several times before it gives up on a silent peer. */
  #pollRecords(at: number): void {
    this.#polledAt = at;
    for (const connection of this.#connections.values()) {
      if (connection instanceof NativeConnection && connection.pollPartialRecord())
        this.#core.receiving?.(at, connection.link);
    }
  }

  #expire(at: number): void {
    for (const connection of this.#settling.takeDue(at)) connection.quiet();
    this.#detection?.expire(at);
    this.#tlsAcceptor?.expire(at);
    for (const connection of this.#securing.takeDue(at)) {
      if (connection.isKnown && this.#options.connectionLifeMs === undefined) this.#awaited.start(connection, at);
      else connection.expire();
    }
    for (const connection of this.#awaited.takeDue(at)) connection.expire();
    for (const connection of this.#lives.takeDue(at)) connection.expire();
    for (const connection of this.#lingering.takeDue(at)) connection.expire();
    this.#schedule();
  }
}
