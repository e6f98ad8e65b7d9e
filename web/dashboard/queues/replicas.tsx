import type { ComponentChildren } from "preact";
import type { ReplicationAnswer } from "../../../src/operate/http/schemas.ts";
import { keyOf } from "../../graph/picture.ts";
import { counted } from "../format.ts";
import { PeerLink } from "./peer-link.tsx";
import { QueueVoters, servicesSuffix } from "./queue-voters.tsx";

/** The replicas and voters of a queue or store. Without a current status, there is no leader to list them. */
export function Replicas({
  status,
  children,
}: {
  readonly status: ReplicationAnswer | undefined;
  readonly children?: ComponentChildren;
}) {
  if (status === undefined) return <p class="replicas">No leader is known at the moment.</p>;
  return (
    <>
      <div class="replicas">
        <ul aria-label="Replicas">
          <li>
            {counted(status.replicas.length, "replica")}, {status.copies} required:
          </li>
          {status.replicas.map(({ peer, role, hasFile, isSynced, isDraining, awaitsSeat, services }) => (
            <li key={keyOf(peer)}>
              <PeerLink peer={peer} /> {role}, {hasFile ? "file" : "memory"}
              {isDraining ? ", draining" : ""}
              {isSynced || role === "standby" ? null : <span class="bad">, not synced</span>}
              {awaitsSeat ? ", becoming a voter" : ""}
              {servicesSuffix(services)}
            </li>
          ))}
        </ul>
        {children}
      </div>
      {status.voting === undefined ? null : <QueueVoters voting={status.voting} status={status} />}
    </>
  );
}
