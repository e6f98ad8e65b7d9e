/** A test network on the Raft log, whose machines can be stopped and started by name. */
import { Directory } from "../../../../src/durable/engine/directory.ts";
import { recoverStore } from "../../../../src/durable/keys/index.ts";
import { visitStore } from "../../../../src/durable/keys/operations.ts";
import type { TestNetworkOptions } from "../../../../src/index.ts";
import type { Peer } from "../../../../src/peer/api/peer.ts";
import { atEnd } from "../../../support/cleanup.ts";
import { deployment } from "../../keys/support.ts";

export const directoryOf = (peer: Peer) => Directory.of(peer)!;

export async function machines(options: TestNetworkOptions) {
  const world = await deployment(options);
  atEnd(() => world.network.close());
  return {
    ...world,
    messagesOf: (code: string) => world.warnings.filter((one) => one.code === code).map(({ message }) => message),
    statusOf: (peer: Peer) => world.until(visitStore(peer, "app", {}, ({ queue }) => queue.status())),
    recover: (peer: Peer, copies?: number) => world.until(recoverStore(peer, "app", copies ? { copies } : {})),
    /** The folders that were set aside, with a star if they still have a note. */
    asidesOf(dataDir: string) {
      const paths = world.disk(dataDir).replicaFiles.filter((name) => name.includes("/"));
      const folders = [...new Set(paths.map((path) => path.split("/")[1]!))];
      return folders.map((name) => (paths.some((path) => path.endsWith(`${name}/hearsay.todo`)) ? `${name}*` : name));
    },
  };
}

export type World = Awaited<ReturnType<typeof machines>>;
