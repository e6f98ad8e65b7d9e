/** Checks for `hearsay doctor` whether the datagrams that repair lost packets get through to other machines. */

import { probeDatagrams } from "../../../../peer/net/diagnostics/datagram-probe.ts";
import { counted } from "../../../../peer/observe/format.ts";
import type { Findings } from "./findings.ts";
import { isLocalAddress } from "./members.ts";
import type { Answer } from "./reach.ts";
import type { Service } from "./service.ts";

const consequence = "Everything works, but a lost packet delays its connection by 200 ms or more";

/** Says nothing if all peers are on this machine, where no datagrams are used. */
export async function checkDatagrams(peers: readonly Answer[], service: Service, findings: Findings): Promise<void> {
  const far = new Set(peers.map(({ address }) => address).filter((address) => !isLocalAddress(address)));
  const results = await Promise.all(
    far.values().map(async (address) => ({ address, outcome: await probeDatagrams(address, service) })),
  );
  for (const { address, outcome } of results) {
    if (outcome === "unanswered") {
      findings.warning("datagrams", {
        cause: "udp-blocked",
        address,
        text: `${address} answers over TCP, but not over UDP. ${consequence}`,
        remedy: "allow UDP to this port too, in firewalls, security groups, network policies and published ports",
      });
    } else if (outcome === "not-offered") {
      const reasons = "it runs release 2.0, is behind a proxy, or another program has its UDP port";
      findings.skipped("datagrams", `${address} takes no datagrams: ${reasons}`);
    } else if (outcome === "unknown") findings.skipped("datagrams", `no datagram could be sent to ${address}`);
  }
  const answered = results.filter(({ outcome }) => outcome === "answered").length;
  if (answered > 0) findings.ok("datagrams", `UDP gets through to ${answered} of ${counted(far.size, "peer")} asked`);
}
