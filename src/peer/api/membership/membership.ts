/** Connects key ownership and elections to the changes of the member list and the topic table. */
import type { Topics } from "../../../protocol/core/topics/topics.ts";
import type { Emitter } from "../events/emitter.ts";
import type { DuplicateNameEvent } from "../events/membership-events.ts";
import type { ApplicationEvent, PeerEventMap } from "../events/peer-events.ts";
import type { DeclaredPause } from "../scheduling/declared-pause.ts";
import type { ListenerTasks } from "../scheduling/listener-tasks.ts";
import { Candidates } from "./candidates.ts";
import { Elections, type ElectionsSources } from "./elections.ts";
import { Exclusion, type Surroundings } from "./exclusion.ts";
import { Followers } from "./followers.ts";
import { Namesakes } from "./namesakes.ts";
import { OwnershipChanges } from "./ownership-changes.ts";

/** What these services need from their peer. */
export interface MembershipSources extends ElectionsSources {
  readonly events: Emitter<PeerEventMap>;
  readonly pause: DeclaredPause;
  readonly listenerTasks: ListenerTasks;
  emit(event: ApplicationEvent): void;
  emitLoss(event: DuplicateNameEvent): void;
}

/** The events after which `Peer.follow` looks for new owners. */
const followedEvents: ReadonlySet<string> = new Set(["joined", "join", "update", "suspect", "alive", "dead", "leave"]);

/** The services that choose among the live peers. Their inputs are safe during a core input, except {@link tagsChanged}. */
export class Membership {
  readonly candidates: Candidates;
  readonly followers: Followers;
  readonly exclusion: Exclusion;
  readonly elections: Elections;
  readonly #changes: OwnershipChanges;
  readonly #pause: DeclaredPause;
  readonly #namesakes: Namesakes | undefined;

  constructor(
    sources: MembershipSources,
    table: Topics,
    peer: object,
    surroundings: Surroundings & { readonly stableName?: string | undefined },
  ) {
    const { stableName } = surroundings;
    const { schedule } = sources;
    const candidates = new Candidates(schedule);
    const report = (event: DuplicateNameEvent): void => sources.emitLoss(event);
    this.#pause = sources.pause;
    this.candidates = candidates;
    this.followers = new Followers(schedule, sources.listenerTasks);
    const warn = (message: string): void => sources.warn(message);
    this.exclusion = new Exclusion({ peer, surroundings, schedule, table, candidates, warn });
    this.elections = new Elections(sources, table, candidates, this.exclusion);
    this.#changes = new OwnershipChanges(sources, table);
    table.onOwnRecord(() => this.#ownersChanged());
    if (stableName !== undefined) this.#namesakes = new Namesakes(stableName, { schedule, candidates, report });
  }

  /** Takes any event of the core, before the application's listeners get it. */
  heard(event: ApplicationEvent): void {
    if (followedEvents.has(event.type)) {
      this.candidates.invalidate();
      this.followers.invalidate();
    }
    // A leader that was frozen must lower its mark before a new neighbor reads it.
    if (event.type === "link") this.elections.invalidate();
    this.#changes.heard(event);
  }

  /** The topic table or (`isOfPeers`) the member list has changed. */
  tableChanged(isOfPeers: boolean): void {
    this.exclusion.invalidate();
    this.elections.invalidate();
    if (!isOfPeers) return;
    this.candidates.invalidate();
    if (this.#changes.hasLearnedList()) this.#ownersChanged();
    this.#namesakes?.reviewSoon();
  }

  /** A peer that may own keys has begun to drain or close. It may be this one. */
  drainBegun(): void {
    this.tableChanged(true);
    this.#ownersChanged();
  }

  /** This peer has replaced its tags, which causes no membership event. */
  tagsChanged(): void {
    this.candidates.invalidate();
    this.#changes.changed();
    this.followers.update();
    this.#pause.checkRoom();
  }

  /** Reports a change that has no membership event. */
  #ownersChanged(): void {
    this.followers.invalidate();
    this.#changes.changed();
  }
}
