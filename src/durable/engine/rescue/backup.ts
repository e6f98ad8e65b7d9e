/** Reads a deployment for a backup, from any process of its network. */
import { closedError, HearsayError } from "../../../peer/api/errors.ts";
import { type ExtensionHooks, extensionKey } from "../../../peer/api/extension.ts";
import type { Peer } from "../../../peer/api/peer.ts";
import { allMaps, frameOf, headOf, newBody, writerBytes } from "../../../peer/storage/snapshot-format.ts";
import { pagesOf } from "../../../protocol/core/maps/entry.ts";
import type { BackupPoint, BackupRequest } from "../../deployment/rescue/requests.ts";
import { areKin, type Host, Survey } from "../../deployment/survey.ts";
import { Condition } from "../../queue/group/condition.ts";
import { Announcements } from "../announcements.ts";
import { Directory, replicasTopic } from "../directory.ts";
import { askForBackup } from "./backup-calls.ts";
import type { BackupHead, BackupPart } from "./backup-file.ts";

/** A chunk leaves room for calls on a slow link. */
const chunkMaxBytes = 524_288;
/** What a payload leaves for the topic and the call's own head. */
const spareBytes = 1_024;
/** How soon a leader that has refused is asked again. */
const pauseMs = 250;

/** Options of {@link openBackup}. */
export interface BackupOptions {
  /** Default: the deployment of the peer's data directory, or else the only one. */
  readonly service?: string | undefined;
  /** Whether a replica that has no majority may be read. */
  readonly allowsIncomplete: boolean;
  /** Applies to the wait for a leader, and then to each chunk. */
  readonly waitMs: number;
}

/** A backup that is being read. Disposing of it lets the replica close its snapshot. */
export interface OpenBackup extends AsyncDisposable {
  readonly head: BackupHead;
  /** False if replicas that are out of reach, or files of an earlier release that await their import, may have more. */
  readonly isConfirmed: boolean;
  /** The number of values in the `latest` maps. */
  readonly mapValues: number;
  /** It throws `failed` if the replica stops meanwhile. */
  readonly parts: AsyncIterable<BackupPart>;
}

/**
 * Takes a snapshot of a deployment that has every call which was confirmed before this one.
 *
 * @throws HearsayError as a rejection: `no-responder` if there is no deployment; `bad-option` if there are several;
 *   `storage`, `timeout`, `closed`
 */
export async function openBackup(peer: Peer, options: BackupOptions): Promise<OpenBackup> {
  const hooks: ExtensionHooks = Reflect.get(peer, extensionKey);
  const { schedule } = hooks;
  const { waitMs } = options;
  const backup = `${peer.id} ${schedule.now}`;
  await whenMapsAreReady(peer, hooks, waitMs);
  const { host, point, isConfirmed } = await takeSnapshot(peer, hooks, backup, options);
  const ask = (request: BackupRequest): Promise<Uint8Array> => askForBackup(hooks, host.peer, request, waitMs);
  const entries = schedule.runner.call(({ maps: { replica } }) => {
    const all = [...replica.store.all()].filter(({ entry }) => entry.kind === "latest");
    for (const stored of all) replica.sign(stored);
    return all.map(({ entry }) => entry);
  });
  async function* parts(): AsyncIterable<BackupPart> {
    const maxBytes = Math.min(chunkMaxBytes, Math.min(hooks.maxPayloadBytes, host.maxPayloadBytes) - spareBytes);
    for (let offset = 0; offset < point.bytes; offset += maxBytes)
      yield { kind: "database", bytes: await ask({ op: "chunk", backup, offset, maxBytes }) };
    if (entries.length === 0) return;
    const body = newBody(new Uint8Array(writerBytes));
    const frames = Array.from(pagesOf(entries), (page) => frameOf(body, page));
    for (const bytes of [headOf(allMaps, body, head.savedAt), ...frames]) yield { kind: "maps", bytes };
  }
  const head = { network: peer.network, services: host.services, savedAt: Math.floor(schedule.clockMs()), point };
  return {
    head,
    isConfirmed,
    mapValues: entries.filter(({ value }) => value !== undefined).length,
    parts: parts(),
    // A replica that misses this closes the snapshot after a timeout.
    [Symbol.asyncDispose]: () => ask({ op: "release", backup }).then(nothing, nothing),
  };
}

function nothing(): void {}

/** Any map of latest values waits for the data directory's files, and a pattern waits for all entries of the network. */
async function whenMapsAreReady(peer: Peer, { schedule }: ExtensionHooks, waitMs: number): Promise<void> {
  const timeout = new AbortController();
  const cancel = schedule.after(waitMs, () => timeout.abort());
  const { signal } = timeout;
  try {
    await Promise.all([peer.latest("backup").ready({ signal }), peer.presence("*").ready({ signal })]);
  } catch (error) {
    throw signal.aborted ? new HearsayError("timeout", `the maps did not arrive within ${waitMs} ms`) : error;
  } finally {
    cancel();
  }
}

async function takeSnapshot(
  peer: Peer,
  hooks: ExtensionHooks,
  backup: string,
  { service, allowsIncomplete, waitMs }: BackupOptions,
): Promise<{ host: Host; point: BackupPoint; isConfirmed: boolean }> {
  const { schedule } = hooks;
  const directory = Directory.of(peer);
  const announcements = directory?.announcements ?? new Announcements(peer, hooks, replicasTopic);
  const changes = new Condition(schedule);
  announcements.onChange(() => changes.notify());
  const stopWatching = schedule.whenEnded(() => changes.end());
  try {
    await directory?.whenOpen();
    await changes.until(() => announcements.isReady);
    let wasRefused = false;
    for (const deadline = schedule.now + waitMs; !changes.isEnded;) {
      if (directory?.error !== undefined && service === undefined) throw new HearsayError("storage", directory.error);
      const survey = service === undefined && directory ? directory.survey : chosen(announcements.all, service);
      if (survey.history === undefined) {
        const whose = service === undefined ? "" : ` of the service ${JSON.stringify(service)}`;
        throw new HearsayError("no-responder", `no data directory${whose} with queues or stores was found`);
      }
      const isUnconfirmed = allowsIncomplete && (!survey.hasMajority || wasRefused);
      const host = isUnconfirmed && !survey.hasMajority ? survey.hosts[0] : survey.leader;
      let reason = survey.hasMajority
        ? "the deployment has no leader"
        : `only ${survey.healthyVoters.length} of the ${survey.voters.length} voters of the deployment are in reach. Start the others, or pass --allow-incomplete to save what one of them has`;
      try {
        if (host !== undefined && (isUnconfirmed || survey.hasMajority)) {
          const reply = await askForBackup(hooks, host.peer, { op: "snapshot", backup, isUnconfirmed }, waitMs);
          return { host, point: JSON.parse(Buffer.from(reply).toString()), isConfirmed: !isUnconfirmed };
        }
      } catch (error) {
        reason = (error as Error).message;
        wasRefused = true;
      }
      if (schedule.now >= deadline) throw new HearsayError("timeout", `no backup within ${waitMs} ms: ${reason}`);
      await changes.until(() => false, pauseMs);
    }
    throw closedError();
  } finally {
    stopWatching();
    if (directory === undefined) announcements.end();
  }
}

/** The deployment of a service, or the only one. */
function chosen(hosts: readonly Host[], service: string | undefined): Survey {
  const storing = hosts.filter(({ hasData }) => hasData);
  if (service !== undefined) return new Survey(hosts, { services: [service] });
  const [first = { services: [] }] = storing;
  if (storing.every((host) => areKin(host, first))) return new Survey(hosts, first);
  const names = [...new Set(storing.flatMap(({ services }) => services))].sort().join(", ");
  throw new HearsayError(
    "bad-option",
    `this network has several deployments, and a backup has one. Choose it with --service (${names}), or with --data-dir on one of its machines`,
  );
}
