/** The sessions of one peer, without a network. The test plays the driver and the other peers. */
import { peerConfig } from "../../../../src/protocol/core/config.ts";
import { DirectoryTable } from "../../../../src/protocol/core/directory/table.ts";
import { DirectFanout } from "../../../../src/protocol/core/fanout/direct-fanout.ts";
import { ConnectionPool } from "../../../../src/protocol/core/links/connection-pool.ts";
import { noSignatures } from "../../../../src/protocol/core/model/signatures.ts";
import { Sessions } from "../../../../src/protocol/core/session/sessions.ts";
import { Timers } from "../../../../src/protocol/core/timing/timers.ts";
import { OwnTopics } from "../../../../src/protocol/core/topics/own-topics.ts";
import { partIo } from "../../../support/component/context.ts";
import { addressOf, idOf } from "../../../support/numbered.ts";

export const processOf = (number: number) => ({ id: idOf(number), address: addressOf(number), epoch: 1 });

/** Peer 1, whose member list has these others. */
export function sessionsWith(others: readonly number[], topics = {}) {
  const config = peerConfig({});
  const self = { contact: processOf(1), epoch: 1, network: "test", signatures: noSignatures };
  const members = new DirectoryTable(config.directory, new Timers(), () => {});
  for (const number of others)
    members.put(0, { ...processOf(number), incarnation: 1, hasLeft: false, tags: {}, secrets: [] });
  const events = [];
  const part = partIo((_now, event) => events.push(event));
  const { io } = part;
  const links = new ConnectionPool(self, { ...io, dial: (address) => io.dial(address) }, io);
  const sources = { links, members, topics: { own: new OwnTopics(), ...topics }, maxPayloadBytes: 100 };
  const sessions = new Sessions(self, sources, io);
  const fanout = new DirectFanout(config, { sessions, isDirectoryKnown: () => true }, io);
  return { ...part, members, events, sessions, fanout };
}
