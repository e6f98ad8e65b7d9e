/** Shows a peer to those outside of its application: the logger, the admin endpoint and `hearsay doctor`. */

import { Emitter } from "../../peer/api/events/emitter.js";
import type { PeerEventMap } from "../../peer/api/events/peer-events.js";
import type { Peer } from "../../peer/api/peer.js";
import type { PeerServices } from "../../peer/api/peer-services.js";
import { isolated } from "../../peer/net/platform/async-context.js";
import type { Security } from "../../peer/net/security/security.js";
import { logTo } from "../../peer/observe/peer-logger.js";
import { parseReportRequest, reportTopic } from "../../peer/observe/peer-report.js";
import type { PeerWatch } from "../../peer/observe/peer-watch.js";
import { reportedLinks, watches } from "../../peer/observe/peer-watch.js";
import type { PeerId } from "../../protocol/core/model/identity.js";
import type { PeerNetwork } from "./peer-network.js";
import type { PeerSetup } from "./peer-setup.js";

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
    services.warn = logTo(options.logger, peer, watch, open?.path);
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
