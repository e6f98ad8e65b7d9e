/** The calling side of the checker's application. It records each call and its outcome. */

import type { Peer } from "../../../src/peer/api/peer.ts";
import type { PeerState } from "../../../src/protocol/core/model/record.ts";
import { type Host, labelOf, nameOf, rejectionOf } from "./host.ts";
import type { Result } from "./lines.ts";
import { encode, type Labelled } from "./payloads.ts";
import { type Call, type Stages, topicOf } from "./plan.ts";

/** A polling loop counts as endless if it keeps a due timer from firing for this many iterations of 1 ms. */
const pollsMax = 2_000;

/** Makes the calls of one process. */
export class Client {
  readonly #peer: Peer;
  readonly #host: Host;
  readonly #reload: () => Promise<void>;
  #count = 0;
  /** Set when the application shuts down. It then starts no further calls. */
  isStopped = false;

  /** @param reload - replaces the worker and a listener */
  constructor(peer: Peer, host: Host, reload: () => Promise<void>) {
    this.#peer = peer;
    this.#host = host;
    this.#reload = reload;
  }

  async run(stages: Stages): Promise<void> {
    for (const stage of stages) if (!this.isStopped) await Promise.all(stage.map((plan) => this.#address(plan)));
  }

  /** Makes a call, as often as its plan says. Never rejects. */
  async call(plan: Call, to?: Pick<PeerState, "id" | "epoch">): Promise<void> {
    const once = async (): Promise<void> => {
      const call = `${this.#host.number}.${++this.#count}`;
      this.#host.record({ event: "called", call, plan, to: to && nameOf(to) });
      try {
        this.#host.record({ event: "settled", call, code: "resolved", ...(await this.#invoke(call, plan, to?.id)) });
      } catch (error) {
        this.#host.record({ event: "settled", call, ...rejectionOf(error) });
      }
    };
    await Promise.all(Array.from({ length: plan.times ?? 1 }, once));
  }

  #address(plan: Call): Promise<void> | undefined {
    if (plan.to === undefined) return this.call(plan);
    const [to] = this.#peer.peers({ where: { status: ["alive", "suspect"], tags: { slot: `${plan.to}` } } });
    return to && this.call(plan, to);
  }

  async #invoke(id: string, plan: Call, to: string | undefined): Promise<Result> {
    const peer = this.#peer;
    const { kind, bytes, key, attempts = 1, retry, timeoutMs, inParts, allowAlone, ...script } = plan;
    const { payload, ...headers } = encode({ ...script, id, isStream: kind === "stream" }, bytes);
    const options = { ...headers, ...(inParts && { inParts }), ...(timeoutMs !== undefined && { timeoutMs }) };
    const topic = `message/${topicOf(plan)}`;
    const runsOf = (...answers: Labelled[]): string[] => answers.map((answer) => labelOf(this.#host, answer).id);
    switch (kind) {
      case "publish":
      case "live": {
        const more = { allowAlone: allowAlone === true, ...(kind === "live" && { retain: false }) };
        return { seq: (await peer.publish(topic, payload, { ...options, ...more })).seq };
      }
      case "enqueue":
      case "enqueue-to":
        await (await peer.enqueue(topic, payload, { ...options, ...(to !== undefined && { to }) })).sent;
        return {};
      case "send":
        await peer.send(to, topic, payload, options);
        return {};
      case "request":
        return {
          runs: runsOf(
            await peer.request("question", payload, { ...options, retry, ...(key !== undefined && { key }) }),
          ),
        };
      case "job":
        return { runs: runsOf(await peer.dispatch("job", payload, { ...options, attempts })) };
      case "ask": {
        const { answers, missing } = await peer.ask("question", payload, options);
        return { runs: runsOf(...answers), missing: missing.map((one) => [nameOf(one.peer), one.reason]) };
      }
      case "stream":
        return this.#read(peer.requestStream("question", payload, options), plan);
      case "poll":
        return this.#poll(plan);
      case "reload":
        await this.#reload();
        return {};
      default:
        return this.#write(plan, encode({ id }, bytes || 1).payload);
    }
  }

  async #write({ kind, key = "a" }: Call, value: Uint8Array): Promise<Result> {
    const [latest, presence] = [this.#peer.latest("settings"), this.#peer.presence("room")];
    if (kind === "set") latest.set(key, value);
    else if (kind === "delete") latest.delete(key);
    else if (kind === "track") presence.track(key, value);
    else presence.untrack(key);
    await (kind === "set" || kind === "delete" ? latest : presence).flush();
    return {};
  }

  async #read(stream: AsyncIterable<Labelled>, { reads, readMs }: Call): Promise<Result> {
    const runs = new Set<string>();
    let pieces = 0;
    for await (const answer of stream) {
      const { id, piece } = labelOf(this.#host, answer);
      runs.add(id);
      if (piece !== pieces)
        this.#host.record({ event: "damage", text: `stream ${id} has piece ${piece} at ${pieces}` });
      if (++pieces === reads) break;
      if (readMs) await this.#host.sleep(readMs);
    }
    return { runs: [...runs], pieces };
  }

  /** Awaits a call that may settle without the network, again and again, until a timer fires. */
  async #poll({ key, waitMs: forMs = 1 }: Call): Promise<Result> {
    const peer = this.#peer;
    const calls: Readonly<Record<string, () => Promise<unknown>>> = {
      ask: () => peer.ask("nobody", "", { where: () => false }),
      request: () => peer.request("nobody"),
      send: () => peer.send(peer.id, "nobody", ""),
      publish: () => peer.publish("nobody", ""),
      flush: () => peer.latest("settings").flush(),
      ready: () => peer.ready({ atLeast: 1 }),
      caughtUp: () => peer.caughtUp(),
    };
    const names = Object.keys(calls);
    const name = key ?? names[this.#count % names.length]!;
    let hasFired = false;
    void this.#host.sleep(forMs).then(() => {
      hasFired = true;
    });
    for (let polls = 0; !hasFired && !this.isStopped; polls++) {
      if (polls === forMs + pollsMax) {
        this.#host.record({ event: "failure", text: `an awaited loop of ${name} blocks the event loop` });
        break;
      }
      this.#host.compute(1);
      await Promise.allSettled([calls[name]!()]);
    }
    return {};
  }
}
