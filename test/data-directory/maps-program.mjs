/**
 * A process of a data directory, with the library of any release. Arguments: the directory, and the modules of the
 * peer and the queues. It answers each line of input, a JSON array of a command and its arguments, with one line.
 */
import { createInterface } from "node:readline";

const [dataDir, library, queues] = process.argv.slice(2);
const { createPeer } = await import(library);
const { openQueue } = await import(queues);
const peer = await createPeer({ dataDir });

const commands = {
  async set(key, value) {
    if (value === null) peer.latest("settings").delete(key);
    else peer.latest("settings").set(key, value);
    await peer.latest("settings").flush();
  },
  async read() {
    await peer.latest("settings").ready();
    const values = peer.latest("settings").entries();
    return Object.fromEntries(values.map((value) => [value.key, value.text()]));
  },
  async add(key) {
    await (await openQueue(peer, "mail")).add(key, { key });
  },
  async has(key) {
    return (await (await openQueue(peer, "mail")).get({ key })) !== undefined;
  },
};

for await (const line of createInterface(process.stdin)) {
  const [command, ...values] = JSON.parse(line);
  console.log(JSON.stringify((await commands[command](...values)) ?? null));
}
await peer.drain();
