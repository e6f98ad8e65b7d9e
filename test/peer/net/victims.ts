import { expect } from "vitest";
import type { Peer } from "../../../src/peer/api/peer.ts";
import type { PeerTuning } from "../../../src/protocol/core/config.ts";
import type { Address } from "../../../src/protocol/core/model/address.ts";
import { createPeer } from "../../../src/runtime/create-peer.ts";
import { createSeed, type Seed } from "../../../src/runtime/create-seed.ts";
import { plain } from "../../support/api/loopback.ts";
import { patienceMs, until } from "../../support/patience.ts";

/** The topic on which only honest peers publish. */
const topic = "honest";

/** A peer under attack, and an honest neighbor of it. */
export class PeerVictim {
  readonly peer: Peer;
  readonly friend: Peer;
  /** The lost neighbors, such as `misbehaved 127.0.0.1:9`. */
  readonly unlinks: string[] = [];
  /** The reasons for which connections were refused. */
  readonly turnedAway: string[] = [];
  readonly #heard = new Map<Peer, string[]>();
  #said = 0;

  private constructor(peer: Peer, friend: Peer) {
    this.peer = peer;
    this.friend = friend;
    peer.on("unlink", ({ reason, neighbor }) => void this.unlinks.push(`${reason} ${neighbor.address}`));
    peer.on("turned-away", ({ reason }) => void this.turnedAway.push(reason));
    for (const one of [peer, friend]) {
      const texts: string[] = [];
      this.#heard.set(one, texts);
      void (async () => {
        for await (const message of one.subscribe(topic)) texts.push(message.text());
      })();
    }
  }

  static async start(config: PeerTuning = {}, peers: readonly Address[] = []): Promise<PeerVictim> {
    const peer = await createPeer({ ...plain, config, peers });
    const friend = await createPeer({ ...plain, config, peers: [peer.address] });
    await until(() => friend.neighbors().length > 0, "they are linked");
    return new PeerVictim(peer, friend);
  }

  /** Checks that the victim and its neighbor receive each other's messages exactly once. */
  async serves(limitMs = patienceMs): Promise<void> {
    const texts = [this.peer, this.friend].map((one) => {
      const text = `${one.address} ${++this.#said}`;
      void one.publish(topic, text, { allowAlone: true }).catch(() => {});
      return text;
    });
    const all = () => [...this.#heard.values()];
    await until(
      () => all().every((heard) => texts.every((text) => heard.includes(text))),
      () => `all hear ${texts}: ${JSON.stringify(all().map((heard) => heard.slice(-3)))}`,
      limitMs,
    );
    for (const heard of all()) expect(new Set(heard).size).toBe(heard.length);
  }

  async close(): Promise<void> {
    await Promise.all([this.peer.close(), this.friend.close()]);
  }
}

/** A seed under attack, and how an honest peer finds it. */
export class SeedVictim {
  readonly seed: Seed;
  readonly address: Address;
  readonly warnings: string[];

  private constructor(seed: Seed, warnings: string[]) {
    this.seed = seed;
    this.warnings = warnings;
    this.address = `127.0.0.1:${seed.port}` as Address;
  }

  static async start(): Promise<SeedVictim> {
    const warnings: string[] = [];
    const onWarning = (line: string) => void warnings.push(line);
    return new SeedVictim(await createSeed({ ...plain, onWarning }), warnings);
  }

  /** Checks that two peers can find each other through the seed. */
  async serves(): Promise<void> {
    const seeds = [this.address];
    const peers = [await createPeer({ ...plain, seeds }), await createPeer({ ...plain, seeds })];
    try {
      const isFound = () => peers[0]!.neighbors().some(({ id }) => id === peers[1]!.id);
      await until(isFound, "they find each other");
    } finally {
      await Promise.all(peers.map((peer) => peer.close()));
    }
  }
}
