/**
 * One process of `upgrade.system.test.ts`, of this version or of an earlier release. It runs the calls that its parent sends,
 * and reports its storage events.
 */
import { pathToFileURL } from "node:url";

const { entries, options } = JSON.parse(process.argv[2]);
const [{ createPeer }, { listQueues, openQueue, recoverQueue }, { openKeys }, { openShards }] = await Promise.all(
  entries.map((path) => import(pathToFileURL(path))),
);
const peer = await createPeer({ network: "shop", listen: { host: "127.0.0.1" }, maxPauseMs: 60_000, ...options });
peer.on("storage", ({ code, message }) => process.send({ event: { code, message } }));
peer.on("queue-trouble", () => {});
const numbers = (count) => Array.from({ length: count }, (_, at) => at);
const waitMs = 120_000;

const calls = {
  /** Adds jobs that are due in a day, and as many keys. */
  async fill(name, count, bytes) {
    const [queue, keys] = await Promise.all([openQueue(peer, name), openKeys(peer, name)]);
    const text = (at) => `${name} ${at} `.padEnd(bytes, ".");
    const ids = await Promise.all(numbers(count).map((at) => queue.add(text(at), { delayMs: 86_400_000, waitMs })));
    const versions = await Promise.all(numbers(count).map((at) => keys.set(`key ${at}`, text(at), { waitMs })));
    return { ids: ids.length, versions: versions.length };
  },
  /** Each job and each key, with all that an upgrade must keep of it. */
  async read(name) {
    const [queue, keys] = await Promise.all([openQueue(peer, name), openKeys(peer, name)]);
    const brief = (text) => `${text.replace(/\.+$/, "")}${text.length}`;
    const jobs = await Array.fromAsync(queue.list("delayed", { waitMs }), (job) => `${job.id} ${brief(job.text())}`);
    const all = await Array.fromAsync(
      keys.list({ waitMs }),
      ({ key, value, version }) => `${key} ${version} ${brief(value)}`,
    );
    return { jobs, keys: all };
  },
  add: async (name, waitMs) => (await openQueue(peer, name)).add("extra", { delayMs: 86_400_000, waitMs }),
  async services(name) {
    const { voting } = await (await openQueue(peer, name)).status({ waitMs });
    const { replicas } = (await listQueues(peer)).find((one) => one.name === name);
    return { replicas, services: [...new Set(voting.voters.flatMap(({ services }) => services))] };
  },
  serve() {
    openShards(peer, "rooms", { count: 16 }).serve((call) => {
      call.state = (call.state ?? 0) + 1;
      return String(call.state);
    });
  },
  /** Calls enough rooms to reach most shards. @returns the distinct counts of their visits */
  async visit() {
    const visit = (at) => openShards(peer, "rooms", { count: 16 }).request(`room ${at}`, "", { timeoutMs: 20_000 });
    return [...new Set((await Promise.all(numbers(40).map(visit))).map((reply) => reply.text()))];
  },
  recover: async (name) => recoverQueue(await openQueue(peer, name)),
  close: () => peer.close(),
};

process.on("message", ({ number, call, args }) =>
  Promise.try(calls[call], ...args).then(
    (value) => process.send({ number, value }),
    ({ message }) => process.send({ number, error: message }),
  ),
);
process.on("disconnect", () => process.exit());
process.send({ number: 0, value: peer.address });
