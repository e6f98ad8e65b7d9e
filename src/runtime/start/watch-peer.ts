/** Shows a peer to those outside of its application: the logger, the admin endpoint and `hearsay doctor`. */

import { Emitter } from "../../peer/api/events/emitter.ts";
import type { PeerEventMap } from "../../peer/api/events/peer-events.ts";
import type { Peer } from "../../peer/api/peer.ts";
import type { PeerServices } from "../../peer/api/peer-services.ts";
import { isolated } from "../../peer/net/platform/async-context.ts";
import type { Security } from "../../peer/net/security/security.ts";
import { logTo } from "../../peer/observe/peer-logger.ts";
import { parseReportRequest, reportTopic } from "../../peer/observe/peer-report.ts";
import type { PeerWatch } from "../../peer/observe/peer-watch.ts";
import { reportedLinks, watches } from "../../peer/observe/peer-watch.ts";
import type { PeerId } from "../../protocol/core/model/identity.ts";
import type { PeerNetwork } from "./peer-network.ts";
import type { PeerSetup } from "./peer-setup.ts";

/** Creates the peer's watch, connects its logger, and answers other peers' requests for a report. */
export function watchPeer(
  peer: Peer,
  { options, open, security }: PeerSetup,
  network: PeerNetwork,
  services: PeerServices,
): PeerWatch {
  const watch = watchOf(network, services, security, (question) =>
    network.reporter.report(question, {
      peers: () => peer.peers(),
      counters: () => peer.counters(),
      links: () => reportedLinks(peer, watch),
    }),
  );
  watches.set(peer, watch);
  if (options.logger !== undefined) {
    services.warn = logTo(options.logger, peer, watch, open);
    services.reportStall = services.warn;
  }
  services.server.answer(
    reportTopic,
    (question) => JSON.stringify(watch.report(parseReportRequest(question.text()))),
    "internal",
  );
  return watch;
}

function watchOf(
  { driver, refusals }: PeerNetwork,
  services: PeerServices,
  security: Security | undefined,
  report: PeerWatch["report"],
): PeerWatch {
  const linkTo = (neighbor: PeerId) =>
    driver.core.inspection.links().find(({ contact }) => contact.id === neighbor)?.link;
  const events = new Emitter<PeerEventMap>();
  events.isolated = isolated;
  services.events.mirror = events;
  let isJoined = false;
  events.on("joined", () => {
    isJoined = true;
  });
  return {
    events,
    get isJoined() {
      return isJoined;
    },
    get isEnded() {
      return services.schedule.isEnded;
    },
    warn: (message) => services.warn(message),
    whenEnded: (listener) => services.schedule.whenEnded(listener),
    port: driver.port,
    epoch: driver.core.self.epoch,
    refusals: refusals.counts,
    get connections() {
      return driver.connections;
    },
    get inspection() {
      return driver.core.inspection;
    },
    isExposed: driver.isExposed,
    get secrets() {
      return security?.secrets ?? [];
    },
    get certificateExpiresAt() {
      return security?.expiresAt;
    },
    queuedBytes(neighbor) {
      const link = linkTo(neighbor);
      return link === undefined ? undefined : driver.queuedBytes(link);
    },
    proofOf(neighbor) {
      const link = linkTo(neighbor);
      return link === undefined ? undefined : driver.proofOn(link);
    },
    report,
    freeze: () => driver.faults.freeze(),
    thaw: () => driver.faults.thaw(),
  };
}
