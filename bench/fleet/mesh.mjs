// The lowest cost without a broker: one TLS link for each pair, dialed at its first use, with a pre-shared key.
// It has no membership, history or repair. All frames have one size, and their last two bytes are the mesh's own.
import { once } from "node:events";
import { createSecureContext, createServer, connect as dial } from "node:tls";
import { payloadBytes } from "./payload.mjs";

const host = "127.0.0.1";
const tls = { ecdhCurve: "X25519", ciphers: "TLS_AES_128_GCM_SHA256" };
const [typeAt, senderAt] = [payloadBytes - 1, payloadBytes - 2];
const types = { message: 0, request: 1, answer: 2 };

export function prepare(job) {
  return (listeners) => connect(job, listeners);
}

async function connect({ index, ports, responders, options }, { heard, respond, random }) {
  const psk = Buffer.from(options.key, "hex");
  const secureContext = createSecureContext(tls);
  const others = [...ports.keys()].filter((other) => other !== index);
  const otherResponders = responders.filter((other) => other !== index);
  const links = new Map();
  /** For each link, the requests that wait. Answers come in their order. */
  const waiting = new Map();

  function write(link, type, frame) {
    frame[typeAt] = type;
    frame[senderAt] = index;
    link.write(frame);
  }

  function receive(link, frame) {
    if (!links.has(frame[senderAt])) links.set(frame[senderAt], link);
    if (frame[typeAt] === types.message) heard(frame);
    else if (frame[typeAt] === types.request) write(link, types.answer, respond(frame));
    else waiting.get(link).shift()();
  }

  function adopt(link) {
    let rest = Buffer.alloc(0);
    waiting.set(link, []);
    // A broken link shows as missing messages. All links break when the processes end.
    link.setNoDelay().on("error", () => {});
    return link.on("data", (chunk) => {
      rest = rest.length === 0 ? chunk : Buffer.concat([rest, chunk]);
      for (; rest.length >= payloadBytes; rest = rest.subarray(payloadBytes)) {
        receive(link, rest.subarray(0, payloadBytes));
      }
    });
  }

  function linkTo(other) {
    if (!links.has(other)) {
      const pskCallback = () => ({ psk, identity: "mesh" });
      // The key proves the server, which has no certificate to check.
      const checkServerIdentity = () => undefined;
      links.set(other, adopt(dial({ host, port: ports[other], secureContext, pskCallback, checkServerIdentity })));
    }
    return links.get(other);
  }

  const server = createServer({ ...tls, pskCallback: () => psk }, adopt);
  await once(server.listen(ports[index], host), "listening");
  return {
    ready() {},
    publish(payload) {
      for (const other of others) write(linkTo(other), types.message, payload);
    },
    live: (payload, to) => write(linkTo(to), types.message, payload),
    request(payload) {
      // The only responder answers itself.
      if (otherResponders.length === 0) return undefined;
      const link = linkTo(otherResponders[random.below(otherResponders.length)]);
      write(link, types.request, payload);
      return new Promise((resolve) => waiting.get(link).push(resolve));
    },
  };
}
