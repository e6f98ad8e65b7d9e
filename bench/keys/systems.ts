/** Starts the systems of the benchmark of keys, each with one calling process. */
import { type ChildProcess, fork } from "node:child_process";
import { randomBytes } from "node:crypto";
import { mkdtempSync } from "node:fs";
import { join } from "node:path";
import { allEnded, allKilled, nextMessage, profileFlags, startBroker } from "../children.ts";
import { freePorts } from "../harness/ports.ts";
import { workerEnvironment } from "../harness/workspace.ts";
import { startRedis } from "../systems/servers.ts";

/** A running system. */
export interface KeySystem {
  readonly client: ChildProcess;
  /** The processes whose CPU time counts, including the client. */
  readonly pids: readonly number[];
  stop(): Promise<void>;
}

/** Where a system runs. */
export interface Place {
  readonly folder: string;
  readonly profileDir?: string | undefined;
}

const host = "127.0.0.1";
const rivalCalls = new URL("../rivals/keys.mjs", import.meta.url).href;

async function started(script: string, words: readonly string[], { profileDir }: Place): Promise<ChildProcess> {
  const options = { env: workerEnvironment(), execArgv: profileFlags(profileDir) };
  const child = fork(new URL(script, import.meta.url), words, options);
  await nextMessage(child, script);
  return child;
}

/** Starts a process that stores the keys, with these options of `createPeer`. */
export function startServer(peer: object, place: Place): Promise<ChildProcess> {
  return started("server.mjs", [JSON.stringify(peer)], place);
}

/** Starts a process that calls Hearsay, with these options of `createPeer`. */
export function startClient(peer: object, place: Place): Promise<ChildProcess> {
  return started("client.mjs", [new URL("hearsay.mjs", import.meta.url).href, JSON.stringify({ peer })], place);
}

/** With one directory, the client is its second process. With three, it has none. */
export async function startHearsay(directories: number, place: Place): Promise<KeySystem> {
  const root = mkdtempSync(join(place.folder, "hearsay-"));
  const ports = await freePorts(directories);
  const shared = { secret: randomBytes(32).toString("hex"), peers: ports.map((port) => `${host}:${port}`) };
  const optionsOf = (port: number): object =>
    directories === 1 ? { dataDir: root } : { ...shared, listen: { host, port }, dataDir: join(root, `${port}`) };
  const servers = await Promise.all(ports.map((port) => startServer(optionsOf(port), place)));
  const client = await startClient(directories === 1 ? { dataDir: root } : { ...shared, listen: host }, place);
  const all = [client, ...servers];
  return { client, pids: all.map(({ pid }) => pid!), stop: () => allEnded(all) };
}

/** Redis syncs its file at each write. */
export async function startSyncedRedis({ folder }: Place): Promise<KeySystem> {
  const server = await startRedis(folder, "always");
  const client = await started("client.mjs", [rivalCalls, JSON.stringify({ redisPort: server.port })], { folder });
  return { client, pids: [client.pid!, server.pid], stop: () => allEnded([client]).then(server.stop) };
}

/** Three members of etcd. Its default quota would end the run with large values, because it keeps old versions. */
export async function startEtcd({ folder }: Place): Promise<KeySystem> {
  const root = mkdtempSync(join(folder, "etcd-"));
  const ports = await freePorts(6);
  const [etcdPorts, urlOf] = [ports.slice(0, 3), (index: number): string => `http://${host}:${ports[index]}`];
  const cluster = etcdPorts.map((_port, index) => `e${index}=${urlOf(3 + index)}`).join();
  const members = etcdPorts.map((_port, index) =>
    startBroker([
      ...["etcd", "--name", `e${index}`, "--data-dir", join(root, `${index}`), "--initial-cluster", cluster],
      ...["--listen-client-urls", urlOf(index), "--advertise-client-urls", urlOf(index)],
      ...["--listen-peer-urls", urlOf(3 + index), "--initial-advertise-peer-urls", urlOf(3 + index)],
      ...["--quota-backend-bytes", `${2 ** 33}`],
    ]),
  );
  const client = await started("client.mjs", [rivalCalls, JSON.stringify({ etcdPorts })], { folder });
  const pids = [client, ...members].map(({ pid }) => pid!);
  return { client, pids, stop: () => allEnded([client]).then(() => allKilled(members, "SIGKILL")) };
}
