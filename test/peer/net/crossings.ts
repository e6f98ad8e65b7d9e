/**
 * TCP proxies (*crossings*) that cut and restore the links between peers. Each peer advertises the address of its
 * proxy. The first message on a link names the dialer, so the proxy knows which links to block during a partition. A
 * cut link stays open but carries nothing, as with packet loss, and delivers the pending data once it is restored.
 */
import { connect, createServer, type Socket } from "node:net";
import { NativeReader } from "../../../src/protocol/wire/native.ts";
import { serve } from "../../support/ports.ts";

interface Way {
  readonly from: string;
  readonly to: string;
  readonly outer: Socket;
  readonly inner: Socket;
  isCut: boolean;
  /** Whether one end closed during a cut, which the other end has not noticed yet. */
  isBroken: boolean;
}

/** All crossings of one test. */
export class Crossings {
  readonly #ways = new Set<Way>();
  #groups: readonly ReadonlySet<string>[] = [];
  #isTold = false;

  /**
   * Partitions the network into these groups of addresses.
   *
   * @param links - `silent` stops the traffic without an error. `broken` resets existing and new links
   */
  part(groups: readonly (readonly string[])[], links: "silent" | "broken" = "silent"): void {
    this.#groups = groups.map((group) => new Set(group));
    this.#isTold = links === "broken";
    for (const way of this.#ways) if (this.#isParted(way)) this.#cut(way);
  }

  /** Heals the partition. */
  mend(): void {
    this.#groups = [];
    for (const way of this.#ways) {
      if (!way.isCut) continue;
      way.isCut = false;
      if (way.isBroken) this.#remove(way);
      else join(way);
    }
  }

  /** Ends all links. */
  clear(): void {
    for (const way of this.#ways) this.#remove(way);
  }

  /** Handles a connection to `to` whose dialer identifies itself as `from`. */
  enter(from: string, to: string, outer: Socket, first: readonly Buffer[], port: number): void {
    const inner = connect({ port, host: "127.0.0.1", allowHalfOpen: true, noDelay: true });
    const way: Way = { from, to, outer, inner, isCut: false, isBroken: false };
    this.#ways.add(way);
    for (const end of [outer, inner]) {
      end.on("error", () => {});
      end.on("close", () => {
        if (way.isCut) way.isBroken = true;
        else if (end.readableEnded && end.writableFinished) end.destroy();
        else this.#remove(way);
        if (outer.destroyed && inner.destroyed) this.#ways.delete(way);
      });
    }
    for (const piece of first.toReversed()) outer.unshift(piece);
    if (this.#isParted(way)) this.#cut(way);
    else join(way);
  }

  #isParted({ from, to }: Way): boolean {
    const groupOf = (address: string) => this.#groups.findIndex((group) => group.has(address));
    return this.#groups.length > 0 && groupOf(from) !== groupOf(to);
  }

  #cut(way: Way): void {
    if (this.#isTold) {
      this.#ways.delete(way);
      way.outer.resetAndDestroy();
      way.inner.resetAndDestroy();
      return;
    }
    way.isCut = true;
    way.outer.unpipe(way.inner).pause();
    way.inner.unpipe(way.outer).pause();
  }

  #remove(way: Way): void {
    this.#ways.delete(way);
    way.outer.destroy();
    way.inner.destroy();
  }
}

/** The proxy in front of one peer. */
export class Crossing {
  readonly address: string;
  readonly #port: number;

  private constructor(ownPort: number, port: number) {
    this.address = `127.0.0.1:${ownPort}`;
    this.#port = port;
  }

  /** Opens a proxy for this port. */
  static async open(crossings: Crossings, port: number): Promise<Crossing> {
    const server = createServer({ allowHalfOpen: true, noDelay: true });
    const crossing = new Crossing(await serve(server), port);
    server.on("connection", (outer) => crossing.#ask(crossings, outer));
    return crossing;
  }

  /** Waits for the dialer to identify itself. */
  #ask(crossings: Crossings, outer: Socket): void {
    const reader = new NativeReader();
    const first: Buffer[] = [];
    const gone = () => {};
    outer.on("error", gone);
    const hear = (piece: Buffer) => {
      first.push(piece);
      const [hello] = reader.push(Uint8Array.from(piece)).messages;
      if (hello?.type !== "hello") return;
      outer.off("data", hear).off("error", gone).pause();
      crossings.enter(hello.self.address, this.address, outer, first, this.#port);
    };
    outer.on("data", hear);
    outer.on("end", () => {
      if (first.length === 0) outer.end();
    });
  }
}

function join({ outer, inner }: Way): void {
  outer.pipe(inner);
  inner.pipe(outer);
}
