import { useEffect, useState } from "preact/hooks";
import type {
  DirectoryEntryAnswer,
  HistoryAnswer,
  NeighborAnswer,
  NeighborsAnswer,
  NetworkPeer,
  NetworkSeed,
  PeerRef,
  TreesAnswer,
} from "../../src/operate/http/schemas.ts";
import { isEnded, keyIn, keyOf, type Point } from "../graph/picture.ts";
import { StatusIcon, statusLabels } from "../graph/status-icon.tsx";
import { type ActionClient, open } from "./action-client.ts";
import { ActionButton } from "./actions-view.tsx";
import { ClassicDetails, OutsideDetails } from "./classic-details.tsx";
import type { Endpoint } from "./endpoint.ts";
import { counted, formatBytes, formatDuration, formatLatency, formatNumber } from "./format.ts";
import { Lock, securityText } from "./link-security.tsx";
import { now } from "./now.ts";
import { SeedList } from "./seeds-view.tsx";
import {
  directory,
  ending,
  neighbors as linked,
  nameOf,
  network,
  overview,
  picture,
  self,
  successors,
} from "./state.ts";

interface Details {
  readonly neighbors: NeighborsAnswer;
  readonly trees: TreesAnswer;
  readonly history: HistoryAnswer;
}

const readEveryMs = 2_000;
const listedMax = 8;

/** The panel of the selected peer or seed: all that the endpoint knows about it. */
export function PeerPanel(props: {
  readonly of: string;
  readonly endpoint: Endpoint;
  readonly actionClient: ActionClient;
}) {
  const { of, endpoint, actionClient } = props;
  const point = picture.value.points.find(({ key }) => key === of);
  const peer = network.value?.peers.find(({ name }) => name === of);
  const seed = network.value?.seeds.find(({ name }) => name === of);
  const details = useDetails(of, endpoint, isAskable(peer));
  const entry = directory.value?.entries.find((one) => keyOf(one) === of);
  const name = point?.title ?? (entry === undefined ? of : nameOf(entry));
  const title = `${point?.role === "seed" ? "Seed" : "Peer"} ${name}`;
  return (
    <section class="card panel" aria-label={title}>
      <header>
        <h2 tabIndex={-1}>{title}</h2>
        <button type="button" class="close" onClick={() => open(undefined)} aria-label="Close" title="Close (Esc)">
          ✕
        </button>
      </header>
      <PeerSummary name={name} point={point} entry={entry} peer={peer} seed={seed} link={linkTo(of)} />
      {peer === undefined || peer.isOutside ? null : <PeerActions peer={peer} actionClient={actionClient} />}
      {seed === undefined ? null : (
        <>
          <h3>Its list</h3>
          <SeedList seed={seed.name} />
        </>
      )}
      {peer?.isOutside ? (
        <OutsideDetails peer={peer} />
      ) : peer?.dialect === "classic" ? (
        <ClassicDetails peer={peer} endpoint={endpoint} actionClient={actionClient} />
      ) : details === undefined ? (
        peer === undefined ? null : (
          <PlainNeighbors peer={peer} actionClient={actionClient} />
        )
      ) : (
        <>
          <Neighbors details={details} of={of} actionClient={actionClient} />
          <Trees {...details.trees} />
          <History {...details.history} />
        </>
      )}
    </section>
  );
}

/** On the page of a single peer: its link to the selected one. */
function linkTo(key: string): NeighborAnswer | undefined {
  return linked.value?.neighbors.find((neighbor) => keyIn(directory.value?.entries ?? [], neighbor) === key);
}

/** Whether the endpoint can ask this peer for details: a running native peer of its network, or its own peer. */
function isAskable(peer: NetworkPeer | undefined): boolean {
  if (peer?.isOutside) return false;
  if (peer !== undefined && ending.value.has(peer.name)) return false;
  if (peer !== undefined) return peer.dialect === "native" && (peer.status === "joined" || peer.status === "joining");
  return self.value?.kind === "peer";
}

function useDetails(of: string, endpoint: Endpoint, isAsked: boolean): Details | undefined {
  const [details, setDetails] = useState<{ readonly of: string; readonly details: Details } | undefined>();
  const isOwn = self.value?.kind === "peer" && self.value.id === of;
  const isNetwork = self.value?.kind === "network";
  useEffect(() => {
    if (!isAsked || (!isNetwork && !isOwn)) {
      setDetails(undefined);
      return;
    }
    const stop = new AbortController();
    const query = isNetwork ? { peer: of } : {};
    const read = async () => {
      try {
        const [neighbors, trees, history] = await Promise.all([
          endpoint.read<NeighborsAnswer>("neighbors", query, stop.signal),
          endpoint.read<TreesAnswer>("trees", query, stop.signal),
          endpoint.read<HistoryAnswer>("history", { ...query, limit: 100 }, stop.signal),
        ]);
        setDetails({ of, details: { neighbors, trees, history } });
      } catch {
        // The peer has ended, or the connection is lost. Other parts of the page show that, and the last details stay.
      }
    };
    void read();
    const timer = setInterval(() => void read(), readEveryMs);
    return () => {
      clearInterval(timer);
      stop.abort();
    };
  }, [of, endpoint, isAsked, isOwn, isNetwork]);
  return details?.of === of ? details.details : undefined;
}

interface PeerSummaryProps {
  readonly name: string;
  readonly point: Point | undefined;
  readonly entry: DirectoryEntryAnswer | undefined;
  readonly peer: NetworkPeer | undefined;
  readonly seed: NetworkSeed | undefined;
  readonly link: NeighborAnswer | undefined;
}

function PeerSummary({ name, point, entry, peer, seed, link }: PeerSummaryProps) {
  const status = point?.status ?? entry?.status;
  const rows: [string, string][] = [];
  const address = peer?.address ?? seed?.address ?? entry?.address;
  if (address !== undefined && address !== name) rows.push(["Address", address]);
  const id = peer?.id ?? entry?.id ?? null;
  if (id !== null) rows.push(["Id", id]);
  if (entry?.zone !== undefined) rows.push(["Zone", entry.zone]);
  if (entry?.tasks !== undefined) rows.push(["Elected for", entry.tasks.join(", ")]);
  if (link !== undefined) rows.push(["Link", securityText(link)]);
  if (seed !== undefined) rows.push(["Registered", counted(seed.registered, "peer")]);
  if (peer !== undefined) {
    rows.push(["Dialect", peer.dialect]);
    rows.push(
      peer.endedAt === null
        ? [peer.isOutside ? "Known for" : "Uptime", formatDuration(now.value - peer.startedAt)]
        : ["Ended", `${formatDuration(now.value - peer.endedAt)} ago`],
    );
    if (peer.isOutside) rows.push(["Passed on", formatNumber(peer.delivered)]);
    else rows.push(["Received", `${formatNumber(peer.delivered)} of ${formatNumber(peer.expected)}`]);
    rows.push(["Published", formatNumber(peer.published)]);
    if (peer.dialect === "classic") rows.push(...classicRows(peer.name));
  } else if (entry !== undefined) {
    rows.push(["Dialect", entry.dialect], ["In this state", formatDuration(now.value - entry.since)]);
    rows.push(["Round trip", formatLatency(entry.rttMs)], ["Incarnation", `${entry.incarnation}`]);
  }
  const report = overview.value?.peers.find(({ id: one }) => one === id)?.report ?? undefined;
  // The last report of a peer outlives it by some seconds.
  if (report !== undefined && status !== undefined && !isEnded(status)) {
    rows.push(["Version", report.version]);
    // For a peer of the endpoint's own process, the panel lists the neighbors, and that list is fresher.
    if (peer === undefined && id !== self.value?.id) rows.push(["Links", formatNumber(report.links.length)]);
    rows.push(
      ["Event loop", `delayed by up to ${formatLatency(report.loopDelayMs)}`],
      ["Sees as alive", counted(report.alive, "peer")],
    );
  }
  // Tags get a separate list. Otherwise a peer could fake one of the panel's own rows with a tag named "Link".
  const tags = Object.entries(entry?.tags ?? {});
  const group = peer?.group ?? seed?.group ?? null;
  if (group !== null) rows.push(["Side", `${group + 1}`]);
  return (
    <>
      {status === undefined ? (
        <p class="empty">This endpoint knows nothing more about it.</p>
      ) : (
        <p class="status" data-status={status}>
          <StatusIcon status={point?.role === "seed" ? "seed" : status} />{" "}
          {point?.role === "seed" ? "running" : statusLabels[status]}
          {point !== undefined && point.remark !== "" ? <span class="remark">{point.remark}</span> : null}
        </p>
      )}
      {entry === undefined ? null : <Successor of={entry} />}
      <Facts rows={rows} />
      {tags.length === 0 ? null : (
        <>
          <h3>Its own tags</h3>
          <Facts rows={tags} />
        </>
      )}
    </>
  );
}

/** What the others know of a classic peer: which seeds list it, and whose tests it is missing. */
function classicRows(name: string): [string, string][] {
  const { seedLists = [], misses = [] } = network.value ?? {};
  const seeds = seedLists.filter(({ peers }) => peers.includes(name)).map(({ seed }) => seed);
  const missed = misses.filter(({ peer }) => peer === name).map(({ observer, count }) => `${observer}: ${count}`);
  const rows: [string, string][] = [["Listed by", seeds.join(", ") || "no seed"]];
  return missed.length === 0 ? rows : [...rows, ["Misses at", missed.join(", ")]];
}

function Facts({ rows }: { readonly rows: readonly (readonly [key: string, value: string])[] }) {
  return (
    <dl class="facts">
      {rows.map(([key, value]) => (
        <div key={key}>
          <dt>{key}</dt>
          <dd>{value}</dd>
        </div>
      ))}
    </dl>
  );
}

/** Says that a dead peer's address now belongs to another peer, since the two look alike. */
function Successor({ of }: { readonly of: DirectoryEntryAnswer }) {
  if (!isEnded(of.status)) return null;
  const next =
    successors.value.get(of.id ?? "") ??
    directory.value?.entries.find(({ address, status }) => address === of.address && !isEnded(status));
  return next === undefined ? null : (
    <p class="why">
      {next.address === of.address ? "Another peer has this address now." : "A new process has taken its place."}{" "}
      <button type="button" class="link" onClick={() => open(keyOf(next))}>
        Show it
      </button>
    </p>
  );
}

function PeerActions({
  peer: { name, status },
  actionClient,
}: {
  readonly peer: NetworkPeer;
  readonly actionClient: ActionClient;
}) {
  if (status === "killed" || status === "left") return null;
  return (
    <div class="buttons">
      <ActionButton
        action="kill"
        label="Kill"
        title="Terminate the process immediately, like SIGKILL"
        run={() => actionClient.peer("kill", name)}
      />
      {status === "frozen" ? (
        <ActionButton
          action="thaw"
          label="Thaw"
          title="Resume the process, like SIGCONT"
          run={() => actionClient.peer("thaw", name)}
        />
      ) : (
        <ActionButton
          action="freeze"
          label="Freeze"
          title="Pause the process, like SIGSTOP"
          run={() => actionClient.peer("freeze", name)}
        />
      )}
      <ActionButton
        action="leave"
        label="Leave"
        title="Shut the peer down gracefully"
        run={() => actionClient.peer("leave", name)}
      />
    </div>
  );
}

function PlainNeighbors({ peer, actionClient }: { readonly peer: NetworkPeer; readonly actionClient: ActionClient }) {
  if (peer.endedAt !== null) return null;
  if (peer.neighbors.length === 0) return <p class="empty">It has no neighbors.</p>;
  return (
    <>
      <h3>{counted(peer.neighbors.length, "neighbor")}</h3>
      <ul class="names">
        {peer.neighbors.map((name) => (
          <li key={name}>
            <button type="button" class="link" onClick={() => open(name)}>
              {name}
            </button>
            <ActionButton
              action="cut"
              label="Cut"
              title={`Cut the path to ${name}`}
              run={() => actionClient.cut(peer.name, name)}
            />
          </li>
        ))}
      </ul>
    </>
  );
}

interface NeighborsProps {
  readonly details: Details;
  readonly of: string;
  readonly actionClient: ActionClient;
}

function Neighbors({ details, of, actionClient }: NeighborsProps) {
  const { neighbors, sendsStraight } = details.neighbors;
  if (neighbors.length === 0) return <p class="empty">It has no neighbors.</p>;
  const isNetwork = self.value?.kind === "network";
  return (
    <>
      <h3>{counted(neighbors.length, "neighbor")}</h3>
      <table class="small" aria-label="Neighbors">
        <thead>
          <tr>
            <th scope="col">Peer</th>
            <th scope="col">Round trip</th>
            <th scope="col">Queue</th>
            <th scope="col" title="Eager trees (full messages) + lazy trees (announcements only)">
              Trees
            </th>
            {isNetwork ? <th scope="col" aria-label="Cut" /> : null}
          </tr>
        </thead>
        <tbody>
          {neighbors.map((neighbor) => (
            <tr key={keyOf(neighbor)}>
              <td>
                <Name of={neighbor} /> {isNetwork ? null : <Lock of={neighbor} />}
              </td>
              <td>{formatLatency(neighbor.rttMs)}</td>
              <td class={neighbor.isCongested ? "bad" : ""}>{formatBytes(neighbor.queuedBytes)}</td>
              <td>{treesText(neighbor, sendsStraight)}</td>
              {isNetwork ? (
                <td>
                  <ActionButton
                    action="cut"
                    label="Cut"
                    title={`Cut the path to ${nameOf(neighbor)}`}
                    run={() => actionClient.cut(of, keyOf(neighbor))}
                  />
                </td>
              ) : null}
            </tr>
          ))}
        </tbody>
      </table>
    </>
  );
}

function treesText({ eager, lazy, dialect }: NeighborAnswer, sendsStraight: boolean): string {
  if (dialect === "classic") return "classic";
  return sendsStraight && eager.length + lazy.length === 0 ? "none" : `${eager.length} + ${lazy.length}`;
}

function Trees({ trees, sendsStraight }: TreesAnswer) {
  const used = trees.filter(({ isInUse }) => isInUse);
  return (
    <>
      {sendsStraight ? (
        <>
          <h3>Direct fan-out</h3>
          <p class="empty">This network is small, so the peer sends its messages directly to every peer.</p>
        </>
      ) : null}
      {sendsStraight && used.length === 0 ? null : (
        <h3>{used.length === 0 ? "No trees in use" : `${counted(used.length, "tree")} in use`}</h3>
      )}
      {used.length === 0 ? null : (
        <table class="small" aria-label="Trees">
          <thead>
            <tr>
              <th scope="col">Root</th>
              <th scope="col">ms</th>
              <th scope="col">Parent</th>
              <th scope="col">Sends to</th>
            </tr>
          </thead>
          <tbody>
            {used.slice(0, listedMax).map(({ root, distance, parent, eager, isOwn }) => (
              <tr key={`${root.id} ${root.address}`}>
                <td>{isOwn ? "itself" : <Name of={root} />}</td>
                <td>{distance ?? "–"}</td>
                <td>{parent === null ? "–" : <Name of={parent} />}</td>
                <td>{eager.length}</td>
              </tr>
            ))}
          </tbody>
        </table>
      )}
      {used.length > listedMax ? <p class="more">and {formatNumber(used.length - listedMax)} more</p> : null}
    </>
  );
}

function History({ marks, messages, bytes: weight, total }: HistoryAnswer) {
  return (
    <>
      <h3>
        Retains {counted(messages, "message")}, {formatBytes(weight)}
      </h3>
      {marks.length === 0 ? null : (
        <table class="small" aria-label="History watermarks">
          <thead>
            <tr>
              <th scope="col">Origin</th>
              <th scope="col">Complete up to</th>
              <th scope="col">Missing</th>
              <th scope="col">Last seen</th>
            </tr>
          </thead>
          <tbody>
            {[...marks]
              .sort((a, b) => b.heardAt - a.heardAt)
              .slice(0, listedMax)
              .map(({ origin, epoch, contiguous, missing, heardAt }) => (
                <tr key={`${origin.id} ${epoch}`}>
                  <td>
                    <Name of={origin} />
                  </td>
                  <td>{formatNumber(contiguous)}</td>
                  <td class={missing > 0 ? "bad" : ""}>{formatNumber(missing)}</td>
                  <td>{formatDuration(now.value - heardAt)} ago</td>
                </tr>
              ))}
          </tbody>
        </table>
      )}
      {total > listedMax ? (
        <p class="more">and {formatNumber(total - Math.min(listedMax, marks.length))} more origins</p>
      ) : null}
    </>
  );
}

function Name({ of }: { readonly of: PeerRef }) {
  if (of.address === "" && of.name === null) return <>{nameOf(of)}</>;
  const key = keyIn(directory.value?.entries ?? [], of);
  return (
    <button type="button" class="link" onClick={() => open(key)} title={of.id ?? of.address}>
      {nameOf(of)}
    </button>
  );
}
