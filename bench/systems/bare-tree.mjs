// The lower limit for any broadcast: TCP sockets in a tree, with a length before each payload. There are no ids, no
// detection of duplicates, and no repair.
import { once } from "node:events";
import { connect, createServer } from "node:net";

/** Links of a peer to its parent and to four children, like Hearsay's active view. */
const linksPerPeer = 5;

/** @type {import("./adapter.js").Prepare} */
export async function prepare({ addresses }) {
  return async ({ place, onMessage }) => {
    const peer = new BarePeer(onMessage);
    await peer.listen(addresses[place]);
    return {
      async ready() {
        if (place > 0) await peer.join(addresses[parentOf(place)]);
      },
      publish: (_topic, payload) => peer.publish(payload),
    };
  };
}

/** The root has five children, the others have four. Levels are filled from left to right. */
function parentOf(peer) {
  return peer <= linksPerPeer ? 0 : 1 + Math.floor((peer - linksPerPeer - 1) / (linksPerPeer - 1));
}

class BarePeer {
  server;
  #links = [];
  #heard;
  #isCorked = false;

  constructor(heard) {
    this.#heard = heard;
    this.server = createServer({ noDelay: true }, (socket) => this.#add(socket));
  }

  async listen(address) {
    this.server.listen(address);
    await once(this.server, "listening");
  }

  async join(address) {
    const socket = connect({ ...address, noDelay: true });
    await once(socket, "connect");
    this.#add(socket);
  }

  #add(socket) {
    // A broken link shows as missing messages. All links break when the processes end.
    this.#links.push(socket.on("error", () => {}));
    let rest = Buffer.alloc(0);
    let later = [];
    let missing = 0;
    socket.on("data", (chunk) => {
      // The pieces of a large frame are joined once, when the last one has arrived.
      later.push(chunk);
      missing -= chunk.length;
      if (missing > 0) return;
      rest = this.#receive(socket, rest.length === 0 ? chunk : Buffer.concat([rest, ...later]));
      later = [];
      missing = rest.length < 4 ? 0 : 4 + rest.readUInt32LE(0) - rest.length;
    });
  }

  /** Messages of one turn of the event loop leave in one write. */
  publish(payload) {
    const frame = Buffer.allocUnsafe(4 + payload.length);
    frame.writeUInt32LE(payload.length);
    frame.set(payload, 4);
    this.#pass(frame);
  }

  #pass(frame, from) {
    if (!this.#isCorked) this.#cork();
    for (const link of this.#links) if (link !== from) link.write(frame);
  }

  #cork() {
    this.#isCorked = true;
    for (const link of this.#links) link.cork();
    process.nextTick(() => {
      this.#isCorked = false;
      for (const link of this.#links) link.uncork();
    });
  }

  /** Passes frames on one by one, like any system that decides about each frame. Returns the incomplete rest. */
  #receive(from, bytes) {
    let at = 0;
    while (at + 4 <= bytes.length) {
      const end = at + 4 + bytes.readUInt32LE(at);
      if (end > bytes.length) break;
      this.#pass(bytes.subarray(at, end), from);
      this.#heard(bytes.subarray(at + 4, end));
      at = end;
    }
    return bytes.subarray(at);
  }
}
