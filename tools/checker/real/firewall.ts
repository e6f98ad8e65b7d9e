/**
 * Partitions and slow links on loopback. A peer advertises a TCP proxy in its own process, which therefore dies and
 * freezes with it. Each slot dials from an IP of its own, so the proxy knows whose bytes to hold back. This needs all
 * of 127.0.0.0/8, which Linux has.
 */
import { once } from "node:events";
import { type AddressInfo, connect, createServer, type Server, Socket } from "node:net";
import type { PeerOptions } from "../../../src/index.ts";
import type { Outage, Slot } from "../common/plan.ts";

/** Where the proxy of a slot listens. */
export const publicIpOf = (slot: number): string => `127.0.1.${slot + 1}`;
const privateIpOf = (slot: number): string => `127.0.2.${slot + 1}`;
const sourceIpOf = (slot: number): string => `127.0.3.${slot + 1}`;

/** The proxy of one process. */
export class Firewall {
  readonly #slot: number;
  readonly #slots: readonly Slot[];
  readonly #server: Server = createServer({ allowHalfOpen: true, noDelay: true }, (socket) => this.#accept(socket));
  /** The slot of each dialer. */
  readonly #dialers = new Map<Socket, number>();
  #outages: readonly Outage[] = [];
  #held: (() => void)[] = [];
  #port = 0;

  constructor(slot: number, slots: readonly Slot[]) {
    this.#slot = slot;
    this.#slots = slots;
  }

  /** Starts to listen, and sets the source IP of all later dials. @returns the options that put a peer behind it */
  async start(port: number): Promise<Pick<PeerOptions, "listen" | "advertise">> {
    const slot = this.#slot;
    Socket.prototype.connect = new Proxy(Socket.prototype.connect, {
      apply(dial, socket, given) {
        // `net.connect` passes its arguments as one array.
        given.flat()[0].localAddress = sourceIpOf(slot);
        return Reflect.apply(dial, socket, given);
      },
    });
    await once(this.#server.listen(port, publicIpOf(slot)).unref(), "listening");
    this.#port = (this.#server.address() as AddressInfo).port;
    return { listen: { host: privateIpOf(slot), port: this.#port }, advertise: publicIpOf(slot) };
  }

  setOutages(outages: readonly Outage[]): void {
    this.#outages = outages;
    for (const [socket, dialer] of this.#dialers)
      if (outages.some((one) => one.do === "reset" && [dialer, this.#slot].includes(one.slot))) socket.destroy();
    for (const pass of this.#held.splice(0)) pass();
  }

  #accept(outer: Socket): void {
    const dialer = Number(outer.remoteAddress?.split(".")[3]) - 1;
    this.#dialers.set(outer, dialer);
    outer.on("close", () => this.#dialers.delete(outer));
    const inner = connect({ host: privateIpOf(this.#slot), port: this.#port, allowHalfOpen: true, noDelay: true });
    // Only the peer's last bytes may keep the process running.
    outer.unref();
    this.#forward(outer, inner, () => this.#isCut(dialer, this.#slot));
    this.#forward(inner, outer, () => this.#isCut(this.#slot, dialer));
    const bytesPerS = this.#slots[dialer]?.bytesPerS ?? this.#slots[this.#slot]!.bytesPerS;
    if (bytesPerS !== undefined) for (const socket of [outer, inner]) throttle(socket, bytesPerS);
  }

  #forward(from: Socket, to: Socket, isCut: () => boolean): void {
    const pass = (act: () => unknown): unknown => (isCut() ? this.#held.push(() => pass(act)) : act());
    from.on("data", (bytes) => pass(() => to.write(bytes)));
    from.on("end", () => pass(() => to.end()));
    from.on("close", () => pass(() => to.destroySoon()));
    from.on("error", () => {
      // `close` follows.
    });
  }

  #isCut(from: number, to: number): boolean {
    return this.#outages.some(
      (one) =>
        "others" in one &&
        ((one.slot === to && one.others.includes(from)) ||
          (one.do === "partition" && one.slot === from && one.others.includes(to))),
    );
  }
}

/** Limits the rate at which a socket is read. The rest waits in the kernel and in the sender, as on a slow link. */
function throttle(socket: Socket, bytesPerS: number): void {
  socket.on("data", ({ length }) => {
    socket.pause();
    setTimeout(() => socket.resume(), (1_000 * length) / bytesPerS);
  });
}
