// The adapter for js-libp2p's gossipsub, with one topic. It is set up as in its documentation, signed and encrypted.
// With `isPlain`, every costly feature that can be turned off is off.

import { setTimeout as pause } from "node:timers/promises";
import { gossipsub } from "@libp2p/gossipsub";
import { identify } from "@libp2p/identify";
import { noise } from "@libp2p/noise";
import { plaintext } from "@libp2p/plaintext";
import { tcp } from "@libp2p/tcp";
import { yamux } from "@libp2p/yamux";
import { multiaddr } from "@multiformats/multiaddr";
import { createLibp2p } from "libp2p";
import { sample } from "../../dist/core/random.js";

const topic = "bench";
/** Connections that each peer dials. With those from other peers, it has about ten, enough for a mesh of six. */
const dialsPerPeer = 5;
/** Fewest peers in a mesh, by gossipsub's own defaults. */
const meshMin = 4;
const meshLimitMs = 30_000;

const variants = {
  defaults: { encrypter: noise, gossipsub: {} },
  fast: {
    encrypter: plaintext,
    gossipsub: {
      globalSignaturePolicy: "StrictNoSign",
      floodPublish: false,
      batchPublish: true,
      // Without signatures, gossipsub would identify a message by the hash of its payload. These payloads begin with a
      // unique number.
      msgIdFn: (message) => message.data.subarray(0, 4),
      fastMsgIdFn: (message) => number(message.data),
    },
  },
};

/**
 * All peers share one address and one CPU here. By default, an address may open only five connections a second,
 * and a late answer to a ping closes a connection.
 */
const oneProcess = {
  connectionManager: { inboundConnectionThreshold: Number.POSITIVE_INFINITY, maxIncomingPendingConnections: 1_000 },
  connectionMonitor: { abortConnectionOnPingFailure: false },
};
/** By default, more than ten peers with one address count as an attack, and are ignored. */
const scoreParams = { IPColocationFactorWhitelist: new Set(["127.0.0.1"]) };

const multiaddrOf = ({ host, port }) => `/ip4/${host}/tcp/${port}`;

/** @type {import("../systems/adapter.js").Prepare} */
export async function prepare({ options, addresses }) {
  const settings = options.isPlain ? variants.fast : variants.defaults;
  return async ({ place, random, onMessage }) => {
    let duplicates = 0;
    const peer = await createLibp2p({
      addresses: { listen: [multiaddrOf(addresses[place])] },
      transports: [tcp()],
      connectionEncrypters: [settings.encrypter()],
      streamMuxers: [yamux()],
      ...oneProcess,
      services: { identify: identify(), pubsub: gossipsub({ scoreParams, ...settings.gossipsub }) },
    });
    const { pubsub } = peer.services;
    pubsub.subscribe(topic);
    pubsub.addEventListener("message", ({ detail }) => detail.topic === topic && onMessage(detail.data));
    // gossipsub's metrics would count duplicates, too, but also a hundred other things that slow it down.
    const { score } = pubsub;
    const original = score.duplicateMessage;
    score.duplicateMessage = function (...given) {
      duplicates++;
      return original.apply(this, given);
    };
    return {
      publish: (_topic, payload) => pubsub.publish(topic, payload),
      counters: () => ({ duplicates }),
      async ready() {
        const others = addresses.filter((_address, other) => other !== place);
        for (const other of sample(random, others, dialsPerPeer)) {
          await peer.dial(multiaddr(multiaddrOf(other)));
        }
        await meshed(pubsub, Math.min(meshMin, others.length));
      },
    };
  };
}

async function meshed(pubsub, enough) {
  const limit = performance.now() + meshLimitMs;
  while (pubsub.getMeshPeers(topic).length < enough) {
    if (performance.now() > limit) throw new Error("no mesh");
    await pause(100);
  }
}

function number(bytes) {
  return String(bytes[0] | (bytes[1] << 8) | (bytes[2] << 16) | (bytes[3] << 24));
}
