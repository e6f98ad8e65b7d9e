/** Peers that do nothing but register with seeds and answer their liveness tests. */

import type { DownReason, Effects, LinkId } from "../../../src/protocol/core/effects.ts";
import type { HelloSelf } from "../../../src/protocol/core/links/hello.ts";
import { Registration, type RegistrationEvent } from "../../../src/protocol/core/membership/registration.ts";
import { type Address, parseAddress } from "../../../src/protocol/core/model/address.ts";
import {
  heartbeatCapability,
  type Message,
  release3Bit,
  sessionCapability,
} from "../../../src/protocol/core/model/message.ts";
import type { Random } from "../../../src/protocol/core/random.ts";
import type { AnyMessage } from "../../../src/sim/virtual-peer.ts";
import { ToyCore } from "../../support/core/toy-cores.ts";
import { type Member, World } from "../../support/core/world.ts";
import { idOf } from "../../support/numbered.ts";

export function peerAddress(index: number): Address {
  return parseAddress(`10.2.${Math.floor(index / 200)}.${1 + (index % 200)}:6000`)!;
}

/** A registration event, with its time. */
export type Told = RegistrationEvent & { readonly at: number };

/** A peer that registers, and answers liveness tests. */
export class RegisteringCore extends ToyCore {
  readonly registration: Registration;
  readonly told: Told[] = [];
  readonly dials: Address[] = [];
  /** The most links that were open at once. */
  mostLinks = 0;

  constructor(self: HelloSelf, random: Random, effects: Effects<AnyMessage, never>) {
    super(effects);
    const io = this.partIo<RegistrationEvent>(random, (at, event) => void this.told.push({ ...event, at }));
    const dial = (to: Address) => {
      this.dials.push(to);
      return io.dial(to);
    };
    this.registration = new Registration(self, { ...io, dial });
  }

  /** The driver reads this after every input. */
  override get nextWake(): number {
    this.mostLinks = Math.max(this.mostLinks, this.registration.all.length);
    return super.nextWake;
  }

  override linkUp(now: number, link: LinkId): void {
    this.registration.linkUp(now, link);
  }

  override linkEnded(now: number, link: LinkId): void {
    super.linkEnded(now, link);
    this.registration.linkDown(now, link, "closed");
  }

  override linkDown(now: number, link: LinkId, reason: DownReason): void {
    this.registration.linkDown(now, link, reason);
  }

  override receive(now: number, link: LinkId, message: AnyMessage): void {
    if (this.registration.on(link)) this.registration.receive(now, link, message as Message);
    else super.receive(now, link, message);
  }

  of<T extends Told["type"]>(type: T): Extract<Told, { type: T }>[] {
    return this.told.filter((one) => one.type === type) as never;
  }
}

interface StartOptions {
  /** The address in the peer's hello, if it differs from the real one. */
  readonly says?: Address;
  readonly seeds?: readonly Address[];
}

export class SeedWorld extends World<Member<RegisteringCore>> {
  startPeer(index: number, { says, seeds = this.seedAddresses }: StartOptions = {}): Member<RegisteringCore> {
    const self = { contact: { id: idOf(index), address: says ?? peerAddress(index) }, epoch: 1, network: "test" };
    const peer = this.launch(peerAddress(index), (effects, random) => new RegisteringCore(self, random, effects));
    peer.call((core, now) => core.registration.start(now, [...seeds]));
    this.peers.push(peer);
    return peer;
  }
}

/** A hello, and the messages that a peer sends along with it. */
export function helloOf(
  index: number,
  { address = peerAddress(index), epoch = 1, network = "test" } = {},
  ...more: Message[]
): Message[] {
  const self = { id: idOf(index), address };
  return [
    {
      type: "hello",
      version: 1,
      network,
      capabilities: sessionCapability | heartbeatCapability | release3Bit,
      self,
      epoch,
    },
    ...more,
  ];
}
