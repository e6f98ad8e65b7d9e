/** Processes of `hearsay peer --redis`. */
import { type Running, until, type Workshop } from "../../operate/cli/running.ts";
import { secret } from "./wire-client.ts";

export interface RedisPeer {
  readonly running: Running;
  /** For Redis clients. */
  readonly port: number;
  readonly url: string;
}

/** Starts peers with a secret, and waits until all know each other. */
export async function redisPeers(workshop: Workshop, count: number, flags: string[] = []): Promise<RedisPeer[]> {
  const eventsOf = (running: Running, name: string) => running.events().filter(({ event }) => event === name);
  const start = async (contact: string[]): Promise<RedisPeer> => {
    const words = ["peer", "--json", "--host", "127.0.0.1", "--redis", "0", "--redis-insecure", ...flags, ...contact];
    const running = workshop.run(words, undefined, { HEARSAY_SECRET: secret });
    await until(() => ["listening", "redis"].every((name) => eventsOf(running, name)[0]), "it listens", running);
    const url = eventsOf(running, "redis")[0]!.url as string;
    return { running, url, port: Number(new URL(url).port) };
  };
  const first = await start([]);
  const contact = ["--peer", eventsOf(first.running, "listening")[0]!.address as string];
  const peers = [first, ...(await Promise.all(Array.from({ length: count - 1 }, () => start(contact))))];
  await until(() => peers.every(({ running }) => eventsOf(running, "join").length === count - 1), "all have joined");
  return peers;
}
