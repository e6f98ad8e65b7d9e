/** BullMQ's objects on one backend. They are closed when the test ends. */
import { type BackendFactory, Queue, QueueEvents, Worker } from "bullmq";
import { onTestFinished } from "vitest";
import { type BackendOptions, createBackendFactory } from "../../../src/integrations/bullmq/index.ts";
import { linkedPeers } from "../../support/api/loopback.ts";

/** @param factory - undefined for Redis */
export function bullOn(factory: BackendFactory | undefined, connection = {}) {
  const errors: Error[] = [];
  function watched<Made extends Queue | Worker | QueueEvents>(made: Made): Made {
    made.on("error", (error) => errors.push(error));
    onTestFinished(() => made.close(true));
    return made;
  }
  return {
    errors,
    factory,
    queue: (name = "mail", options = {}) => watched(new Queue(name, { connection, ...options }, factory)),
    events: (name = "mail") => watched(new QueueEvents(name, { connection }, factory)),
    worker: (processor, options = {}, name = "mail") =>
      watched(new Worker(name, processor, { connection, ...options }, factory)),
  };
}

/** Starts one peer for each set of options. The long `maxPauseMs` keeps a busy machine from making any look dead. */
export async function bullPeers(...all: BackendOptions[]) {
  const peers = await linkedPeers(all.length, { maxPauseMs: 60_000 });
  return peers.map((peer, index) => {
    const warnings: string[] = [];
    peer.on("storage", ({ message }) => warnings.push(message));
    return { peer, warnings, ...bullOn(createBackendFactory(peer, all[index])) };
  });
}

export const alone = { store: true, copies: 1 };
