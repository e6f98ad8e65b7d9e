import type { ReplicationAnswer } from "../../../src/operate/http/schemas.ts";
import { keyOf } from "../../graph/picture.ts";
import { counted } from "../format.ts";
import { PeerLink } from "./peer-link.tsx";
import { hasDamage, QueueVoters } from "./queue-voters.tsx";
import { deploymentOf, leaderOf, type Surveyed } from "./surveyed.ts";

/** The voters of each deployment that has some of these queues, or stores. */
export function Deployments({ among, kind }: { readonly among: readonly Surveyed[]; readonly kind: string }) {
  const statuses = among.flatMap(({ status }) => (status?.voting && deploymentOf(status) ? status : []));
  return (
    <>
      {Array.from(Map.groupBy(statuses, deploymentOf), ([key, group]) => (
        <Deployment key={key} statuses={group} kind={kind} />
      ))}
    </>
  );
}

function Deployment({ statuses, kind }: { readonly statuses: readonly ReplicationAnswer[]; readonly kind: string }) {
  // The queue that asks for the most copies is the first to stop.
  const status = statuses.reduce((weakest, one) => (one.copies > weakest.copies ? one : weakest));
  const others = status.replicas.filter(
    ({ peer }) => !status.voting!.voters.some(({ address, isPresent }) => isPresent && address === peer.address),
  );
  return (
    <section class="deployment" aria-label="Deployment">
      <div class="replicas">
        <span>
          Deployment of {counted(statuses.length, kind)}, led by <PeerLink peer={leaderOf(status)!} />
        </span>
        {others.map(({ peer, role }) => (
          <span key={keyOf(peer)}>
            <PeerLink peer={peer} /> {role === "follower" ? "learner" : "standby"}
          </span>
        ))}
        {hasDamage(status) ? <span class="warning">Damaged file</span> : null}
      </div>
      <QueueVoters voting={status.voting!} status={status} />
    </section>
  );
}
