/** A real peer that is the whole network, and so needs no socket. */
import { createHash } from "node:crypto";
import { HearsayError } from "../../../peer/api/errors.ts";
import { Peer } from "../../../peer/api/peer.ts";
import { PeerServices } from "../../../peer/api/peer-services.ts";
import type { PeerRunner } from "../../../peer/api/runner.ts";
import { isolated } from "../../../peer/net/platform/async-context.ts";
import { bridgeWith } from "../../../protocol/classic/bridge.ts";
import { peerConfig } from "../../../protocol/core/config.ts";
import { parseAddress } from "../../../protocol/core/model/address.ts";
import { parsePeerId } from "../../../protocol/core/model/identity.ts";
import { PeerCore } from "../../../protocol/core/peer-core.ts";
import { seededRandom } from "../../../protocol/core/random.ts";
import type { GlobalAlarms } from "./global-alarms.ts";
import type { Turns } from "./turns.ts";

/** Job IDs contain the peer's ID. It is fixed, so that a test with a fixed clock gets the same job IDs in each run. */
const contact = { id: parsePeerId("0".repeat(31).concat("1"))!, address: parseAddress("127.0.0.1:1")! };
const network = "test";

function refuse(): never {
  throw new HearsayError("failed", "the test backend has no sockets and no files");
}

/**
 * Starts the peer. Only the timeouts of its API get timers. The core's own timers look for other peers every few
 * seconds, which would make skipping a day slow, so they run only when a call finds them due.
 */
export function startLonePeer(alarms: GlobalAlarms, turns: Turns): Peer {
  const clockMs = (): number => alarms.time().clockMs;
  const services = new PeerServices(clockMs);
  services.warn = (message) => process.emitWarning(message, "HearsayWarning");
  const { sink, schedule } = services;
  const config = peerConfig();
  const core = new PeerCore(
    { contact, epoch: alarms.time().now, network },
    config,
    bridgeWith((bytes) => createHash("sha256").update(bytes).digest("hex")),
    seededRandom(1),
    {
      dial: refuse,
      send: refuse,
      end: refuse,
      close: refuse,
      clockMs,
      notify: (event) => sink.notify(event),
      arrived: (batch, _round, arrivedAt) => sink.arrived(batch, arrivedAt),
      ordered: (batch, arrivedAt) => sink.ordered(batch, arrivedAt),
      workLater: () => schedule.soon(() => core.work(alarms.time().now)),
    },
  );
  Object.defineProperty(core, "alarms", { value: alarms });
  const wakeSoon = schedule.once(() => call((_core, now) => core.wake(now)));
  const call: PeerRunner["call"] = (input) => {
    turns.markActive();
    const { now, clockMs } = alarms.time();
    const result = input(core, now, clockMs);
    if (core.nextWake <= now) wakeSoon();
    return result;
  };
  const runner: PeerRunner = {
    address: contact.address,
    call,
    soon: (callback) => schedule.soon(callback),
    async settle(isSettled, limitMs) {
      await turns.idle();
      return isSettled() ? 0 : limitMs;
    },
    isolated,
    nextTurn: () => turns.next(),
    markActive: turns.markActive,
    snapshot: refuse,
    unref() {},
    async close() {},
  };
  const { maxPayloadBytes, directory } = config;
  const peer = new Peer({ id: contact.id, network, maxPayloadBytes, directory: directory.directory }, runner, services);
  call((_core, now) => core.start(now, { seeds: [], peers: [] }));
  return peer;
}
