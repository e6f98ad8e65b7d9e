// The lowest cost without a broker: one link for each pair, dialed at its first use, with TLS if there is a pre-shared
// key. It has no membership, retention or repair. All payloads have one size and end in padding, so the mesh writes its
// own fields there instead of copying them into frames.
import { once } from "node:events";
import net from "node:net";
import tls from "node:tls";

const types = { message: 0, acknowledgedMessage: 1, request: 2, response: 3 };
/** A message's id, the sender and the type. */
const frameMinBytes = 7;

/** @type {import("./adapter.ts").Prepare} */
export async function prepare(deployment) {
  return (application) => connect(deployment, application);
}

function transportOf({ key }) {
  if (key === undefined) return { createServer: net.createServer, dial: net.connect };
  const psk = Buffer.from(key, "hex");
  const suite = { ecdhCurve: "X25519", ciphers: "TLS_AES_128_GCM_SHA256" };
  const client = {
    secureContext: tls.createSecureContext(suite),
    pskCallback: () => ({ psk, identity: "mesh" }),
    // The key authenticates the server, which has no certificate to check.
    checkServerIdentity: () => undefined,
  };
  return {
    createServer: (onLink) => tls.createServer({ ...suite, pskCallback: () => psk }, onLink),
    dial: (address) => tls.connect({ ...address, ...client }),
  };
}

/** Joins the chunks of a large frame once, when the last one has arrived. */
function readFrames(link, frameBytes, onFrame) {
  let chunks = [];
  let heldBytes = 0;
  link.on("data", (chunk) => {
    chunks.push(chunk);
    heldBytes += chunk.length;
    if (heldBytes < frameBytes) return;
    const all = chunks.length === 1 ? chunk : Buffer.concat(chunks);
    for (let at = 0; at + frameBytes <= all.length; at += frameBytes) onFrame(all.subarray(at, at + frameBytes));
    heldBytes %= frameBytes;
    chunks = heldBytes === 0 ? [] : [all.subarray(-heldBytes)];
  });
}

async function connect({ options, addresses, reads, responders, payloadBytes }, application) {
  const { place, random, onMessage, onRequest } = application;
  const { createServer, dial } = transportOf(options);
  const frameBytes = Math.max(frameMinBytes, payloadBytes);
  const [senderAt, typeAt] = [frameBytes - 3, frameBytes - 1];
  const others = [...addresses.keys()].filter((other) => other !== place);
  const otherResponders = responders.filter((other) => other !== place);
  const readers = new Map(
    [...new Set(reads.flat())].map((topic) => [topic, others.filter((other) => reads[other].includes(topic))]),
  );
  const links = new Map();
  /** The open calls of each link. Responses arrive in their order. */
  const waiting = new Map();
  const batches = new Map();

  function frameOf(type, payload) {
    const frame = payload.length === frameBytes ? payload : Buffer.concat([payload], frameBytes);
    frame.writeUInt16LE(place, senderAt);
    frame[typeAt] = type;
    return frame;
  }

  function onFrame(link, frame) {
    const [sender, type] = [frame.readUInt16LE(senderAt), frame[typeAt]];
    if (!links.has(sender)) links.set(sender, link);
    if (type === types.response) waiting.get(link).shift()();
    else if (type === types.request) link.write(frameOf(types.response, onRequest(frame)));
    else onMessage(frame);
    if (type === types.acknowledgedMessage) link.write(frameOf(types.response, frame));
  }

  function adopt(link) {
    waiting.set(link, []);
    readFrames(link, frameBytes, (frame) => onFrame(link, frame));
    // A broken link shows as missing messages. All links break when the processes end.
    return link.setNoDelay().on("error", () => {});
  }

  function linkTo(other) {
    if (!links.has(other)) links.set(other, adopt(dial(addresses[other])));
    return links.get(other);
  }

  function send(receivers, bytes) {
    for (const other of receivers) linkTo(other).write(bytes);
  }

  function call(other, frame) {
    const link = linkTo(other);
    link.write(frame);
    return new Promise((resolve) => waiting.get(link).push(resolve));
  }

  function flush() {
    for (const [topic, frames] of batches) send(readers.get(topic), Buffer.concat(frames));
    batches.clear();
  }

  await once(createServer(adopt).listen(addresses[place]), "listening");
  return {
    async ready() {},
    publish: (topic, payload) => send(readers.get(topic), frameOf(types.message, payload)),
    publishAcknowledged(topic, payload) {
      const [first, ...rest] = readers.get(topic);
      const acknowledged = call(first, frameOf(types.acknowledgedMessage, Buffer.from(payload)));
      send(rest, frameOf(types.message, payload));
      return acknowledged;
    },
    publishBatched(topic, payload) {
      if (batches.size === 0) queueMicrotask(flush);
      if (!batches.has(topic)) batches.set(topic, []);
      batches.get(topic).push(frameOf(types.message, payload));
    },
    request(payload) {
      // The only responder answers itself.
      if (otherResponders.length === 0) return Promise.resolve();
      return call(otherResponders[random.below(otherResponders.length)], frameOf(types.request, payload));
    },
  };
}
