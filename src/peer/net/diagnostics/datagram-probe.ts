/** Finds out whether the datagrams that repair lost packets reach a peer, and whether its answers get back. */

import { setTimeout as sleep } from "node:timers/promises";
import { type Address, isIPv4, splitAddress } from "../../../protocol/core/model/address.ts";
import { datagramOfferCode, encodeDatagram } from "../../../protocol/wire/native/datagrams.ts";
import { FrameWriter } from "../../../protocol/wire/native.ts";
import { DatagramCipher } from "../datagrams/cipher.ts";
import { DatagramSocket } from "../datagrams/datagram-socket.ts";
import { converse, type ProbeOptions } from "./address-probe.ts";

/**
 * `not-offered`: the peer takes no datagrams. It runs release 2.0, could not bind its UDP port, or sees the connection
 * come from its own machine, as behind a proxy. `unknown`: the handshake has failed, or this process can't use UDP.
 */
export type DatagramOutcome = "answered" | "unanswered" | "not-offered" | "unknown";

/** So many that loss alone hardly explains the silence. All fit into the time for which a peer keeps a mere hello. */
const probes = 20;
const probeIntervalMs = 50;

/** @param address - a peer's IP and port */
export async function probeDatagrams(address: Address, options: ProbeOptions): Promise<DatagramOutcome> {
  const { ip, port } = splitAddress(address);
  using datagrams = new DatagramSocket();
  datagrams.listen(
    isIPv4(ip) ? { address: "0.0.0.0", family: "IPv4", port: 0 } : { address: "::", family: "IPv6", port: 0 },
  );
  let isAnswered = false;
  const offer = datagrams.offer((packet) => {
    isAnswered ||= incoming.open(packet) !== undefined;
  });
  const incoming = new DatagramCipher(offer);
  let outgoing: DatagramCipher | undefined;
  const writer = new FrameWriter();
  writer.addRaw(datagramOfferCode, offer);
  let outcome: DatagramOutcome = "unknown";
  await converse(address, options, {
    frames: writer.take(),
    onOffer(theirs) {
      outgoing ??= new DatagramCipher(Buffer.from(theirs));
    },
    async afterHello() {
      const probe = encodeDatagram({ kind: "repeat", offset: 0, length: 0, sentAt: 0, hasSeenLoss: false });
      for (let sent = 0; sent < probes && !isAnswered; sent++) {
        if (outgoing !== undefined) datagrams.send(outgoing.seal(probe)!, ip, port);
        await sleep(probeIntervalMs);
      }
      if (outgoing === undefined) outcome = "not-offered";
      else if (datagrams.isListening) outcome = isAnswered ? "answered" : "unanswered";
    },
  });
  return outcome;
}
