/** A process of publishers or of subscribers. It runs the functions below at the parent's request. */
import { once } from "node:events";
import { connect } from "node:net";
import { setTimeout as sleep } from "node:timers/promises";
import { Redis } from "ioredis";

const payload = "x".repeat(256);
const pipelineLength = 500;
const channelsEach = 10;
let clients = [];
/** Resolves with the result of the subscribers. */
let heard;

/** All processes of a machine share this clock. */
const nowMs = () => Number(process.hrtime.bigint()) / 1e6;
const encode = (...words) => `*${words.length}\r\n${words.map((word) => `$${word.length}\r\n${word}\r\n`).join("")}`;

async function open(port) {
  const client = new Redis({ port, host: "127.0.0.1", lazyConnect: true, retryStrategy: null });
  clients.push(client);
  await client.connect();
  return client;
}

/** Resolves with the time at which these clients have received `count` messages. */
function countMessages(listeners, count, each = () => {}) {
  let left = count;
  return new Promise((resolve, reject) => {
    for (const listener of listeners) {
      listener.once("end", () => left > 0 && reject(new Error(`a subscriber was disconnected, ${left} were missing`)));
      listener.on("message", (_channel, text) => {
        each(text);
        if (--left === 0) resolve(nowMs());
      });
    }
  });
}

const steps = {
  async hearSingles(port, count) {
    const listener = await open(port);
    const delaysMs = [];
    heard = countMessages([listener], count, (text) => delaysMs.push(nowMs() - Number.parseFloat(text))).then(
      () => delaysMs,
    );
    await listener.subscribe("news");
  },

  async publishSingles(port, count) {
    const publisher = await open(port);
    for (let sent = 0; sent < count; sent++) {
      await publisher.publish("news", `${nowMs()}`.padEnd(payload.length));
      await sleep(2);
    }
  },

  /** Warms up the code for single messages. */
  async publishAwaited(port, count) {
    const publisher = await open(port);
    for (let sent = 0; sent < count; sent++) await publisher.publish("news", payload);
  },

  async hearPipelines(port, count) {
    const listener = await open(port);
    heard = countMessages([listener], count);
    await listener.subscribe("news");
  },

  /** Two pipelines are under way at a time. */
  async publishPipelines(port, count) {
    const publisher = await open(port);
    const startMs = nowMs();
    const half = async () => {
      for (let sent = 0; sent < count / 2; sent += pipelineLength) {
        const pipeline = publisher.pipeline();
        for (let index = 0; index < pipelineLength; index++) pipeline.publish("news", payload);
        await pipeline.exec();
      }
    };
    await Promise.all([half(), half()]);
    return startMs;
  },

  /** Only counts bytes, so that the server is the bottleneck. */
  async hearBytes(port, count) {
    const socket = connect(port, "127.0.0.1");
    socket.write(encode("SUBSCRIBE", "news"));
    await once(socket, "data");
    let leftBytes = count * encode("message", "news", payload).length;
    heard = new Promise((resolve, reject) => {
      socket.once("end", () => reject(new Error("the subscriber was disconnected")));
      socket.on("data", ({ length }) => {
        leftBytes -= length;
        if (leftBytes === 0) resolve(nowMs());
      });
    }).finally(() => socket.destroy());
  },

  async publishBytes(port, count) {
    const socket = connect({ port, host: "127.0.0.1", noDelay: true });
    await once(socket, "connect");
    const pipeline = Buffer.from(encode("PUBLISH", "news", payload).repeat(pipelineLength));
    const startMs = nowMs();
    let [sent, answered] = [0, 0];
    const fill = () => {
      for (; sent < count && sent - answered <= pipelineLength; sent += pipelineLength) socket.write(pipeline);
    };
    fill();
    for await (const { length } of socket) {
      answered += length / ":0\r\n".length;
      if (answered === count) break;
      fill();
    }
    return startMs;
  },

  async hearChannels(port, count) {
    const startMs = nowMs();
    const listeners = [];
    // In groups, so that no server's backlog of connections overflows.
    while (listeners.length < count / channelsEach) {
      listeners.push(...(await Promise.all(Array.from({ length: 100 }, () => open(port)))));
    }
    heard = countMessages(listeners, count).then((endMs) => endMs - startMs);
    const namesOf = (index) => Array.from({ length: channelsEach }, (_, own) => `room:${index * channelsEach + own}`);
    await Promise.all(listeners.map((listener, index) => listener.subscribe(...namesOf(index))));
  },

  async publishChannels(port, count) {
    const pipeline = (await open(port)).pipeline();
    for (let index = 0; index < count; index++) pipeline.publish(`room:${index}`, payload);
    await pipeline.exec();
  },

  async finish() {
    const result = await heard;
    await Promise.all(clients.map((client) => client.quit()));
    clients = [];
    return result;
  },
};

process.on("message", async ([name, ...rest]) => process.send({ result: await steps[name](...rest) }));
process.on("disconnect", () => process.exit());
