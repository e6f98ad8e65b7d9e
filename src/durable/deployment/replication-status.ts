/** Derives what users see of a deployment from the announcements of its replicas. */
import { wantedVoters } from "./placement.ts";
import type { FoundingWait, ReplicaStatus, ReplicationStatus, VoterStatus, VotingStatus } from "./status.ts";
import { type Host, majorityOf, type Survey } from "./survey.ts";

/** How many more voters must run before a resource with these `copies` takes changes. */
export function missingCopiesOf(survey: Survey, copies: number): number {
  // Before a first start nobody votes, but each directory that runs will.
  if (survey.voters.length === 0) return Math.max(1, copies - survey.hosts.length);
  return Math.max(0, Math.max(copies, majorityOf(survey.voters)) - survey.healthyVoters.length);
}

/** A status numbers all formats in one series, and the files of single queues have had this many. */
const queueFileFormats = 3;

/** The voters, and which of them run. */
export function votersOf(survey: Survey): VoterStatus[] {
  return survey.voters.map(({ id, address }) => {
    const host = survey.hostOf(id);
    return {
      id,
      address: host?.address ?? address,
      isPresent: host !== undefined,
      ...(host?.error !== undefined && { error: host.error }),
      ...(host !== undefined && host.services.length > 0 && { services: host.services }),
    };
  });
}

/** Undefined before the first start. */
export function votingOf(survey: Survey, copies: number): VotingStatus | undefined {
  const { voters, hasMajority, healthyVoters, hosts } = survey;
  if (voters.length === 0) return undefined;
  const services = [...new Set(hosts.flatMap((host) => host.services))].sort();
  return {
    voters: votersOf(survey),
    needsMajority: !hosts[0]?.isInMemory && (copies > 1 || voters.length > 1 || !hasMajority),
    hasMajority,
    failuresTolerated: Math.max(0, healthyVoters.length - Math.max(copies, majorityOf(voters))),
    ...(!hasMajority && { services }),
  };
}

/** What one replica knows besides the announcements. */
export interface OwnKnowledge {
  readonly self: Host;
  readonly hasFile: boolean;
  readonly founding: FoundingWait | undefined;
  /** Whether a member has nearly all of the log. Only a leader can tell. */
  isCaughtUp(host: Host): boolean;
}

/** The status of a resource with these `copies`, as one replica answers it. That replica stands for the leader. */
export function replicationOf(survey: Survey, copies: number, own: OwnKnowledge): ReplicationStatus {
  const { self, hasFile, founding } = own;
  const wanted = wantedVoters(survey);
  const isChanging = wanted.length !== survey.voters.length || wanted.some((id) => !survey.isVoter(id));
  const statusOf = (host: Host): ReplicaStatus => {
    const { id, peer, address, services, damagedFiles, isRetiring } = host;
    const isMember = survey.isVoter(id) || survey.leadership?.learners.includes(id) === true;
    // Until the voter that it replaces is removed, the majority is larger by one, and so a new voter adds no safety.
    const awaitsSeat =
      survey.leader !== undefined &&
      host.error === undefined &&
      (survey.hostOf(id) === undefined ||
        (wanted.includes(id) && (!survey.isVoter(id) || isChanging || !own.isCaughtUp(host))));
    return {
      id: peer,
      address,
      role: host.process === self.process ? "leader" : isMember ? "follower" : "standby",
      hasFile,
      isSynced: isMember && survey.isHealthy(id) && own.isCaughtUp(host),
      isDraining: host.isDraining === true,
      ...(damagedFiles && { damagedFiles }),
      ...(services.length > 0 && { services }),
      ...(isRetiring && { isRetiring }),
      ...(awaitsSeat && host.process !== self.process && { awaitsSeat }),
    };
  };
  const others = survey.kin.filter((host) => host.id !== self.id);
  const voting = votingOf(survey, copies);
  return {
    leader: self.peer,
    format: queueFileFormats + Math.min(...[self, ...others].map(({ version }) => version)),
    copies,
    missingCopies: missingCopiesOf(survey, copies),
    replicas: [self, ...others].map(statusOf),
    ...(voting && { voting }),
    ...(founding && (voting === undefined || founding.cause === "elsewhere") && { founding }),
  };
}
