/**
 * Brings the queues and stores of releases 0.5 to 2.0 into a deployment. It stands between a replica and its host, so that
 * neither knows anything of the old files. It adds its state to the replica's, has the old names created, and holds back
 * whatever would begin a name or a deployment empty beside old data.
 *
 * Specification: docs/internals/protocol/formats.md, "The upgrade from format 1".
 */
import type { Input, Output, Runtime, View, Wish } from "../deployment/channel.ts";
import { severalCopies } from "../deployment/copies.ts";
import { votersOf } from "../deployment/replication-status.ts";
import type { Service, Summary } from "../deployment/service.ts";
import { areKin, type Host, type ReplicaState, Survey, type UpgradeState } from "../deployment/survey.ts";
import { commandFor, contentOf, titleOf } from "../queue/model/store-name.ts";
import { type Copy, hasDiverged, isCatalog, type Origin } from "./copies.ts";
import { Importer } from "./importer.ts";
import { Inventories, type Inventory, type Message, type Parts, repeatMs } from "./inventories.ts";
import { pack, unpack } from "./ledger.ts";
import type { Note, OldFolder } from "./old-folder.ts";
import { foundingOf, type Plan, plansOf } from "./plans.ts";
import { Sender } from "./transfer.ts";

/** The first byte of a {@link Message}. No message of a replica begins with it. */
const messageMark = 0x80;
/** What a deployment stores as the home of a name that another one has yet to import. */
const oldFilesHome = "old files";
/** Each import changes the inventories, which all directories then fetch. So a new version is announced only this often. */
const announcePauseMs = 50;

/** The part of a replica that a migration drives. */
export interface Driven {
  handle(inputs: readonly Input[]): void;
  summaryOf(name: string): Summary | undefined;
}

/** What a migration starts with. */
export interface MigrationOptions {
  readonly folder: OldFolder;
  readonly network: string;
  readonly idPrefix: string;
  /** Without it, the files are only looked at: each is imported as it is, and nothing is written beside them. */
  readonly directory?: { hasStored(): boolean; markStored(): void } | undefined;
}

/** A replica with its migration. */
export class Migration implements Driven {
  readonly #options: MigrationOptions;
  readonly #runtime: Runtime;
  readonly #replica: Driven;
  readonly #parts: Parts;
  readonly #inventories: Inventories;
  readonly #importer: Importer;
  readonly #sender: Sender;
  readonly #tasks: Iterator<void>[] = [];
  /** What the host wishes for, and in JSON what the replica has been told. */
  readonly #wishes = new Map<string, Wish>();
  readonly #toldWishes = new Map<string, string>();
  /** What the replica has said: its names, the homes of others, and its state. */
  readonly #names = new Set<string>();
  readonly #homes = new Map<string, string>();
  #state: ReplicaState | undefined;
  /** By the number of its request, the name whose home is being stored. The host's numbers are positive. */
  readonly #locating = new Map<number, string>();
  #lastLocate = 0;
  readonly #recoveries = new Map<number, Extract<Input, { type: "recover" }>>();
  /** The last call of `recover` that has ended a wait. */
  #forcingCall: string | undefined;
  #view: View | undefined;
  /** What the findings were last made from. */
  #sources = "";
  #startWait: UpgradeState["startWait"];
  #announced: { readonly text: string; readonly inventory: string | undefined; readonly at: number } | undefined;
  #timer: { readonly at: number; cancel(): void } | undefined;
  #hasStored: boolean;
  #isPutAway = false;
  readonly #reported = new Set<string>();
  #isReviewDue = false;
  #isStopped = false;

  /** @throws the errors of the disk, if the directory can't be listed */
  constructor(
    options: MigrationOptions,
    services: readonly Service[],
    runtime: Runtime,
    createReplica: (services: readonly Service[], runtime: Runtime) => Driven,
  ) {
    this.#options = options;
    this.#runtime = runtime;
    this.#hasStored = options.directory?.hasStored() ?? false;
    this.#parts = {
      folder: options.folder,
      idPrefix: options.idPrefix,
      runtime: { ...runtime, after: (delayMs, code) => runtime.after(delayMs, () => this.#isStopped || code()) },
      send: (peer, message, bytes) => this.#send(peer, pack(messageMark, message, bytes)),
      report: (code, path, message) => this.#report(code, path, message),
      changed: () => this.#changed(),
      inSteps: (task) => this.#tasks.push(task) === 1 && this.#step(),
    };
    this.#sender = new Sender(this.#parts);
    this.#importer = new Importer(this.#parts, (name) => this.#wishes.has(name));
    this.#inventories = new Inventories(this.#parts);
    const post = (outputs: readonly Output[]): void =>
      runtime.post(outputs.flatMap((output) => this.#filter(output) ?? []));
    this.#replica = createReplica(this.#importer.wrap(services), { ...runtime, post });
  }

  handle(inputs: readonly Input[]): void {
    const passed: Input[] = [];
    for (const input of inputs) {
      const next = input.type === "request" ? input : this.#take(input);
      if (next !== undefined) passed.push(next);
    }
    this.#replica.handle(passed);
  }

  summaryOf(name: string): Summary | undefined {
    return this.#replica.summaryOf(name);
  }

  /** For files that are only looked at: each copy, with an error if it can't be read. Undefined until all are imported. */
  get inspected(): ReadonlyMap<string, Copy> | undefined {
    const { findings, rows } = this.#importer;
    const copies = this.#inventories.own?.copies.map((copy) => {
      const plan = findings.plans?.get(copy.name);
      const error =
        plan?.state === "open" ? (plan.choice.copies[0]!.error ?? this.#importer.errorOf(copy.name)) : undefined;
      return { ...copy, error, isOver: plan?.state === "over" || rows.get(copy.name)?.phase === "done" };
    });
    if (findings.plans === undefined || !copies?.every(({ error, isOver }) => isOver || error !== undefined))
      return undefined;
    return new Map(copies.map((copy) => [copy.name, copy]));
  }

  /** @returns what the replica gets instead */
  #take(input: Input): Input | undefined {
    switch (input.type) {
      case "message":
        return input.bytes[0] === messageMark ? void this.#receive(input.from, input.bytes) : input;
      case "view":
        this.#view = input.view;
        this.#survey();
        this.#changed();
        return input;
      case "wish":
        if (input.wish === undefined) this.#wishes.delete(input.name);
        else this.#wishes.set(input.name, input.wish);
        return this.#changedWish(input.name);
      case "bootstrap":
        this.#survey();
        return this.#importer.findings.isComplete && typeof this.#startWait !== "object" ? input : undefined;
      case "recover":
        this.#recoveries.set(input.id, input);
        return input;
      case "rescue": {
        const { id, request } = input;
        const error = request.op === "snapshot" && !request.isUnconfirmed ? this.#whyBackupWaits : undefined;
        return error === undefined ? input : void this.#runtime.post([{ type: "rescued", id, error }]);
      }
      case "locate":
        // An operator has said that the name's own service is gone for good.
        if (input.home === undefined && input.replaces === oldFilesHome) this.#importer.forced.add(input.name);
        return input;
      case "check":
        this.#changed();
        return input;
      case "stop":
        this.#isStopped = true;
        for (const task of this.#tasks.splice(0)) task.return?.();
        return input;
      default:
        return input;
    }
  }

  /** @returns what the host gets instead */
  #filter(output: Output): Output | undefined {
    if (output.type === "reply" || output.type === "message" || output.type === "call" || output.type === "summary")
      return output;
    this.#changed();
    if (output.type === "resource") this.#names[output.traits === undefined ? "delete" : "add"](output.name);
    else if (output.type === "home" && output.home === undefined) this.#homes.delete(output.name);
    else if (output.type === "home") this.#homes.set(output.name, output.home!);
    else if (output.type === "recovered") return this.#afterRecovery(output);
    else if (output.type === "located" && output.id < 0) {
      // The replica looks at a name again when it gets its wish.
      this.#toldWishes.delete(this.#locating.get(output.id)!);
      return void this.#locating.delete(output.id);
    } else if (output.type === "state") {
      this.#state = output.state;
      this.#keepUpFolder();
      this.#survey();
      return this.#changedState(true);
    }
    return output;
  }

  #changed(): void {
    if (this.#isReviewDue) return;
    this.#isReviewDue = true;
    this.#runtime.nextTurn(() => {
      this.#isReviewDue = false;
      if (!this.#isStopped && this.#view !== undefined) this.#review(this.#view);
    });
  }

  #reviewAfter(delayMs: number): void {
    const at = this.#runtime.monotonicMs() + delayMs;
    if (this.#timer !== undefined && this.#timer.at <= at) return;
    this.#timer?.cancel();
    const ring = (): void => {
      this.#timer = undefined;
      this.#changed();
    };
    this.#timer = { at, cancel: this.#runtime.after(delayMs, ring) };
  }

  #step(): void {
    this.#runtime.nextTurn(() => {
      if (this.#tasks[0]?.next().done) this.#tasks.shift();
      if (this.#tasks.length > 0) this.#step();
    });
  }

  #send(peer: string, bytes: Uint8Array): void {
    if (peer !== this.#view?.self.peer) this.#runtime.post([{ type: "message", to: peer, bytes }]);
    else this.#runtime.nextTurn(() => this.#isStopped || this.handle([{ type: "message", from: peer, bytes }]));
  }

  #receive(peer: string, packed: Uint8Array): void {
    const [message, bytes] = unpack<Message>(packed);
    const host = this.#view?.others.find((one) => one.peer === peer);
    if (message.type === "askInventory") this.#inventories.answer(peer);
    else if (message.type === "askClock") this.#sender.askClock(peer, message);
    else if (message.type === "askPage") this.#sender.askPage(peer, message);
    else if (message.type !== "inventory") this.#importer.take(message, bytes);
    else if (host !== undefined) this.#inventories.take(host, message);
    if (message.type === "inventory") this.#changed();
  }

  #report(code: string, path: string, message: string): void {
    if (!this.#reported.has(message)) this.#runtime.post([{ type: "report", code, path, message }]);
    this.#reported.add(message);
  }

  /** Whether any running directory has an old copy that is still needed. Otherwise nothing is exchanged. */
  get #isActive(): boolean {
    return this.#isPending || this.#view?.others.some(({ upgrade }) => upgrade?.isPending) === true;
  }

  get #isPending(): boolean {
    return this.#inventories.isPending || this.#awaited.length > 0;
  }

  /** At a leader, the names that its deployment has stored as waiting for old files. */
  get #awaited(): string[] {
    if (this.#state?.leadership === undefined) return [];
    const own = this.#importer.rows.entries().flatMap(([name, { phase }]) => (phase === "awaiting" ? [name] : []));
    return [...own, ...this.#homes.keys().filter((name) => this.#homes.get(name) === oldFilesHome)];
  }

  /** A snapshot has none of the jobs and keys that are still in old files, and would look complete all the same. */
  get #whyBackupWaits(): string | undefined {
    const importer = this.#importer;
    const { plans } = importer.findings;
    if (plans === undefined) return "the data directories are reading the files of an earlier release";
    const unfinished = importer.rows.entries().filter(([, { phase }]) => phase === "awaiting" || phase === "loading");
    const names = [...plans.keys().filter((name) => this.#ownPlanOf(name)), ...unfinished.map(([name]) => name)];
    for (const name of names) {
      const reason = importer.waitOf(name);
      if (reason !== undefined) return `it would lack ${titleOf(name)}, because ${reason}`;
    }
    return undefined;
  }

  /** Whether the directory has had data, and its replica has none. It must not be mistaken for a new one. */
  get #isLost(): boolean {
    return this.#hasStored && this.#state?.history === undefined && this.#state?.error === undefined;
  }

  /** Makes the findings anew, if anything that they depend on has changed. */
  #survey(): void {
    const [view, state, inventories] = [this.#view, this.#state, this.#inventories];
    if (view === undefined || state === undefined) return;
    const self: Host = { ...state, ...view.self };
    const hosts = [self, ...view.others];
    const all = this.#isActive
      ? hosts.map((host) => [host, host === self ? inventories.own : inventories.of(host)] as const)
      : [];
    const isLost = this.#isLost || view.others.some((host) => host.upgrade?.isLost && areKin(host, self));
    const sources = JSON.stringify([
      hosts.map((host) => [host.process, host.services, host.history, host.hasData, host.upgrade?.isPending]),
      [all.length, inventories.changes, view.suspects, view.adoptFrom, isLost, this.#awaited],
    ]);
    if (sources === this.#sources) return;
    this.#sources = sources;
    const missing = all.flatMap(([host, inventory]) => (inventory === undefined ? host : []));
    const isKnown = !missing.some((host) => host === self || host.upgrade?.isPending);
    const isComplete = isKnown && missing.every(({ process }) => view.suspects.includes(process));
    const knowledge = {
      self,
      hosts,
      inventories: new Map(all.filter((pair): pair is [Host, Inventory] => pair[1] !== undefined)),
      networks: [this.#options.network, view.adoptFrom],
      awaited: this.#awaited,
    };
    const plans = isKnown ? plansOf(knowledge) : undefined;
    this.#importer.findings = { self, hosts, plans, isComplete };
    const isInspecting = this.#options.directory === undefined;
    for (const [name, plan] of (isInspecting && plans) || [])
      if (plan.state === "open" && plan.choice.best !== undefined) this.#importer.forced.add(name);
    if (state.history !== undefined || !isComplete) this.#startWait = undefined;
    else if (isLost) this.#startWait = { cause: "elsewhere", addresses: [] };
    else this.#startWait = isInspecting ? "free" : all.length > 0 ? foundingOf(knowledge) : undefined;
  }

  #review(view: View): void {
    const importer = this.#importer;
    const done = importer.rows
      .entries()
      .flatMap(([name, row]) => (row.phase === "done" ? [[name, row.origin] as const] : []));
    if (this.#isActive) this.#inventories.setImported(new Map(done));
    if (this.#isActive && this.#inventories.refresh(view)) this.#reviewAfter(repeatMs);
    this.#survey();
    this.#keepUpFolder();
    this.#takeNotes();
    this.#survey();
    const names = new Set([
      ...this.#wishes.keys(),
      ...this.#toldWishes.keys(),
      ...(importer.findings.plans?.keys() ?? []),
    ]);
    const inputs = [
      ...this.#changedHomes(),
      ...names.values().flatMap((name) => {
        const input = this.#changedWish(name);
        return input === undefined ? [] : [input];
      }),
    ];
    importer.review();
    this.#replica.handle(inputs);
    const state = this.#changedState(false);
    if (state !== undefined) this.#runtime.post([state]);
  }

  /** The plan for a name that this replica's deployment has yet to import. */
  #ownPlanOf(name: string): Extract<Plan, { state: "open" }> | undefined {
    const { findings, forced, rows } = this.#importer;
    const plan = findings.plans?.get(name);
    if (plan?.state !== "open" || (this.#options.directory === undefined && plan.choice.best === undefined))
      return undefined;
    return plan.isOwn || forced.has(name) || rows.get(name)?.phase === "loading" ? plan : undefined;
  }

  /** An old name is created whether or not a process has it open, and with the `copies` that were chosen for it. */
  #wishOf(name: string): Wish | undefined {
    const { findings, rows } = this.#importer;
    const [wish, own] = [this.#wishes.get(name), this.#ownPlanOf(name)];
    if (own !== undefined) {
      const { copies, chosenBy } = own.choice.list;
      const stored =
        this.#options.directory === undefined
          ? 1
          : chosenBy !== undefined || copies > severalCopies
            ? copies
            : undefined;
      if (wish === undefined)
        return { limits: {}, copies: stored, hasDefaultCopies: stored === undefined, mayCreate: true };
      const highest = wish.hasDefaultCopies ? Math.max(wish.copies ?? 0, stored ?? 0) || undefined : wish.copies;
      return { ...wish, copies: highest, mayCreate: true, needsClaim: false };
    }
    // A name is dropped only while nobody wishes for it.
    if (wish === undefined || rows.get(name)?.phase === "released") return undefined;
    const plan = findings.plans?.get(name);
    const isFree = findings.plans !== undefined && plan?.state !== "open" && !this.#importer.isForeign(plan?.origin);
    return isFree ? wish : { ...wish, mayCreate: false };
  }

  #changedWish(name: string): Input | undefined {
    const wish = this.#wishOf(name);
    const text = JSON.stringify(wish);
    if (text === this.#toldWishes.get(name)) return undefined;
    if (wish === undefined) this.#toldWishes.delete(name);
    else this.#toldWishes.set(name, text);
    return { type: "wish", name, wish };
  }

  /** A leader stores which names wait for other services, because the directories that know of them may be replaced. */
  *#changedHomes(): Iterable<Input> {
    if (this.#state?.leadership === undefined) return;
    const locating = new Set(this.#locating.values());
    for (const [name, plan] of this.#importer.findings.plans ?? []) {
      const replaces = this.#homes.get(name);
      const origin = plan.state === "over" ? plan.origin : undefined;
      const known = replaces === oldFilesHome ? undefined : replaces;
      const other =
        plan.state === "open" ? oldFilesHome : this.#importer.isForeign(origin) ? origin!.deployment : undefined;
      const home = this.#ownPlanOf(name) === undefined ? (known ?? other) : undefined;
      if (home === replaces || this.#names.has(name) || locating.has(name)) continue;
      this.#locating.set(--this.#lastLocate, name);
      yield { type: "locate", id: this.#lastLocate, name, home, replaces };
    }
  }

  /** A replica gets a history only after its directory has been fenced. */
  #keepUpFolder(): void {
    const { folder, directory } = this.#options;
    const state = this.#state;
    if (directory === undefined || state === undefined) return;
    const path = folder.pathOf("");
    if (this.#isLost)
      this.#report(
        "file-unusable",
        path,
        `the data directory ${path} has stored queues or stores, but its log and its database are missing. It waits for the other voters to fill it again. If there are none, restore a backup, or run hearsay queue recover to continue without that data`,
      );
    if (state.history === undefined || state.error !== undefined) return;
    this.#write(() => {
      // A directory that was deleted while in use has lost its mark.
      if (state.hasData && !directory.hasStored()) directory.markStored();
      this.#hasStored ||= state.hasData;
      if (!this.#isPutAway) folder.putAway();
      this.#isPutAway = true;
    });
  }

  /** The next check of the directory tries again. */
  #write(write: () => void): void {
    try {
      write();
    } catch (error) {
      const path = this.#options.folder.pathOf("");
      this.#report("directory-unusable", path, `cannot record the upgrade in ${path}: ${(error as Error).message}`);
    }
  }

  /** Promises this directory's copies, and gives up those that are no longer needed. */
  #takeNotes(): void {
    const { plans, isComplete } = this.#importer.findings;
    const { copies = [] } = this.#inventories.own ?? {};
    if (!this.#isPutAway || !isComplete) return;
    const notes = new Map<string, Note>();
    const leftOver: [Copy, Origin | undefined][] = [];
    for (const copy of copies) {
      const { name, promisedTo, kind, items } = copy;
      const plan = plans!.get(name);
      if (plan === undefined) {
        if (copies.every((other) => isCatalog(other.name))) notes.set(name, { name, isDone: true });
      } else if (plan.state === "over") {
        notes.set(name, { name, isDone: true, origin: plan.origin });
        const isLeft = plan.origin?.deployment ? hasDiverged(copy, plan.origin) : items > 0;
        if (isLeft || kind === "unusable") leftOver.push([copy, plan.origin]);
      } else if (promisedTo === undefined && plan.deployment !== undefined && plan.choice.wait === undefined)
        notes.set(name, { name, promisedTo: plan.deployment });
    }
    this.#write(() => {
      this.#inventories.note([...notes.values()]);
      for (const [copy, origin] of leftOver) this.#reportLeftOver(copy, origin);
    });
  }

  #reportLeftOver({ name, items }: Copy, origin: Origin | undefined): void {
    const path = this.#options.folder.pathOf(name);
    const cause = origin?.deployment
      ? "was imported from another copy, from which this one had diverged"
      : "was deleted";
    const message = `${titleOf(name)} ${cause}. So its file of an earlier release, with ${items} of its ${contentOf(name)}, was set aside as ${path}. To read it, copy it into a temporary folder (mktemp -d), and run there: HEARSAY_SEEDS= HEARSAY_PEERS= ${commandFor(name, "export")} --data-dir . --allow-incomplete`;
    this.#report("file-set-aside", path, message);
  }

  /** A recovery also ends the waits of the deployment's own names, and of the name for which it was asked. */
  #afterRecovery(output: Extract<Output, { type: "recovered" }>): Output {
    const { call, name: named, copies } = this.#recoveries.get(output.id)!;
    const { findings, forced, rows } = this.#importer;
    const { plans, hosts, self, isComplete } = findings;
    this.#recoveries.delete(output.id);
    if (output.result === "later" || !isComplete) return { ...output, result: "later" };
    const waiting = [...plans!.keys(), ...this.#awaited].filter((name) => {
      const plan = plans!.get(name);
      if (plan?.state !== "open") return plan === undefined && rows.has(name);
      // A file that can't be read is given up only by its name, because it may be the only one.
      const isStuck = plan.isOwn && plan.choice.wait !== undefined && plan.choice.copies.every(({ error }) => !error);
      return isStuck || name === named;
    });
    for (const name of waiting) forced.add(name);
    if (waiting.length > 0) this.#forcingCall = call;
    if (output.result !== "needless" || call !== this.#forcingCall) return output;
    const voters = votersOf(new Survey([{ ...self!, ...this.#state }, ...(this.#view?.others ?? hosts)], self!));
    const result = {
      missing: [],
      voters,
      copies: copies ?? Math.min(severalCopies, voters.length),
      missingReplicas: 0,
    };
    return { ...output, result };
  }

  /** The replica's state with the migration's. @param isNew - whether the replica's own part has changed */
  #changedState(isNew: boolean): Output | undefined {
    const [state, last, now] = [this.#state, this.#announced, this.#runtime.monotonicMs()];
    if (state === undefined) return undefined;
    const { version } = this.#inventories;
    const isPausing = last?.inventory !== undefined && last.inventory !== version && now < last.at + announcePauseMs;
    if (isPausing) this.#reviewAfter(announcePauseMs);
    const inventory = isPausing ? last.inventory : version;
    const { plans, isComplete } = this.#importer.findings;
    // A listing must wait for the old names, which a voter gets at once if its deployment works.
    const willHaveNames =
      state.history === undefined
        ? typeof this.#startWait !== "object"
        : state.voters.some(({ id }) => id === state.id);
    const lacksNames = plans?.keys().some((name) => this.#ownPlanOf(name) !== undefined && !this.#names.has(name));
    const upgrade: UpgradeState = {
      inventory,
      isPending: this.#isPending,
      isLost: this.#isLost,
      isListing: !isComplete || (willHaveNames && lacksNames === true),
      startWait: this.#startWait,
    };
    const isShown = this.#isActive || this.#isLost || this.#startWait !== undefined;
    const next = isShown ? { ...state, upgrade } : state;
    const text = JSON.stringify(next);
    if (text === last?.text && !isNew) return undefined;
    this.#announced = { text, inventory, at: last !== undefined && inventory === last.inventory ? last.at : now };
    return { type: "state", state: next };
  }
}
