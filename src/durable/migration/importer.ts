/**
 * Imports the old copies at a deployment's leader, and keeps calls away from each name until it is whole. For that, a
 * *gate* stands in for the name's server, and starts that server only when there is nothing to wait for.
 */
import type { Server, ServerContext, Service, Summary } from "../deployment/service.ts";
import { areKin, type Host } from "../deployment/survey.ts";
import { commandFor } from "../queue/model/store-name.ts";
import { encodeMessage } from "../queue/protocol/messages.ts";
import { type Origin, originOf } from "./copies.ts";
import type { Message, Parts } from "./inventories.ts";
import { ImportingMachine, type ImportRow, Ledger, proposalOf, type Step } from "./ledger.ts";
import { type Found, type Plan, promisedChoice } from "./plans.ts";
import { Receiver } from "./transfer.ts";

/** A copy that could not be sent is tried again after this long. An operator may have to repair a disk first. */
const retryMs = 5_000;

/** What the replica has found out about the old files of the network. */
export interface Findings {
  readonly self: Host | undefined;
  readonly hosts: readonly Host[];
  /** Undefined until all directories that have old copies have described them. */
  readonly plans: ReadonlyMap<string, Plan> | undefined;
  /** Whether the other directories have answered too. They may know of deletions, and of earlier imports. */
  readonly isComplete: boolean;
}

class Gate implements Required<Server> {
  readonly context: ServerContext;
  inner: Server | undefined;
  /** Whether a step is proposed, and not applied yet. */
  isBusy = false;
  /** Why the import has stopped. */
  error: string | undefined;
  readonly #parts: { reason(): string | undefined; start(): Server; end(): void };

  constructor(context: ServerContext, parts: { reason(): string | undefined; start(): Server; end(): void }) {
    this.context = context;
    this.#parts = parts;
  }

  /** A leader's gate stays open. A follower may learn later that it has only a part. */
  get server(): Server | undefined {
    if (this.inner !== undefined && this.context.isLeader) return this.inner;
    if (this.#parts.reason() !== undefined) return undefined;
    this.inner ??= this.#parts.start();
    return this.inner;
  }

  respond(request: Uint8Array, from: string, reply: (bytes: Uint8Array) => void): void {
    const { server } = this;
    if (server !== undefined) server.respond(request, from, reply);
    else reply(encodeMessage({ ok: false, reason: this.#parts.reason() } as object));
  }

  whyClosed(): string | undefined {
    return this.server === undefined ? this.#parts.reason() : undefined;
  }

  participated(outcome: unknown): void {
    this.inner?.participated?.(outcome);
  }

  changed(): void {
    this.inner?.changed();
  }

  summary(): Summary {
    return this.server?.summary() ?? { status: undefined };
  }

  end(): void {
    this.#parts.end();
    this.inner?.end();
  }
}

const importing = "it is being imported from the files of an earlier release";

/** The imports of one replica. */
export class Importer {
  /** The names for which an operator has given up the missing copies. */
  readonly forced: Set<string> = new Set();
  findings: Findings = { self: undefined, hosts: [], plans: undefined, isComplete: false };
  readonly #parts: Parts;
  readonly #isWanted: (name: string) => boolean;
  /** The gates of a leader. */
  readonly #gates = new Map<string, Gate>();
  #ledger: Ledger | undefined;
  #receiver: Receiver | undefined;
  #transfers = 0;

  /** @param isWanted - whether a process has a name open, so that it should be imported before the others */
  constructor(parts: Parts, isWanted: (name: string) => boolean) {
    this.#parts = parts;
    this.#isWanted = isWanted;
  }

  get rows(): ReadonlyMap<string, ImportRow> {
    return this.#ledger?.rows ?? new Map();
  }

  /** Why the import of a name has stopped. */
  errorOf(name: string): string | undefined {
    return this.#gates.get(name)?.error;
  }

  /** At a leader, why the calls of a name wait for its import. Undefined if they don't. */
  waitOf(name: string): string | undefined {
    const gate = this.#gates.get(name);
    return gate === undefined ? importing : this.#reasonOf(gate);
  }

  /** The same services, with gates and a common ledger. */
  wrap(services: readonly Service[]): Service[] {
    return services.map((service, at) => ({
      ...service,
      createMachine: (sql) => {
        if (at === 0) this.#ledger = new Ledger(sql, this.#parts.changed);
        return new ImportingMachine(service.createMachine(sql), this.#ledger!);
      },
      createServer: (machine, context) =>
        this.#gateFor(context, () => service.createServer((machine as ImportingMachine).inner, context)),
    }));
  }

  /** Whether the data of an import is in a deployment of other services. */
  isForeign(origin: Origin | undefined): boolean {
    const { self } = this.findings;
    if (origin === undefined || origin.deployment === "" || origin.deployment === self?.history?.deployment)
      return false;
    return !areKin({ services: origin.services }, self!);
  }

  take(message: Extract<Message, { type: "clock" | "page" | "lost" }>, page: Uint8Array): void {
    this.#receiver?.take(message, page);
  }

  /** Proposes the next step of each import. The replica must run afterwards. */
  review(): void {
    const receiver = this.#receiver;
    const isNeeded = ({ name, peer }: Receiver): boolean =>
      this.findings.plans?.get(name)?.state !== "over" && this.findings.hosts.some((host) => host.peer === peer);
    if (receiver !== undefined && !isNeeded(receiver)) this.#endTransfer();
    const gates = [...this.#gates].sort(
      ([one], [other]) => Number(this.#isWanted(other)) - Number(this.#isWanted(one)),
    );
    for (const [name, gate] of gates) if (!gate.isBusy && gate.error === undefined) this.#advance(name, gate);
  }

  #gateFor(context: ServerContext, start: () => Server): Gate {
    const { name } = context.resource;
    const end = (): void => {
      if (this.#gates.get(name) !== gate) return;
      this.#gates.delete(name);
      if (this.#receiver?.name === name) this.#endTransfer();
    };
    const gate: Gate = new Gate(context, { reason: () => this.#reasonOf(gate), start, end });
    if (!context.isLeader) return gate;
    this.#gates.set(name, gate);
    if (gate.server === undefined || this.findings.plans?.has(name)) this.#parts.changed();
    return gate;
  }

  /** Why the calls of a name must wait. */
  #reasonOf({ context: { resource, isLeader }, error }: Gate): string | undefined {
    const { name } = resource;
    const { plans, self } = this.findings;
    const [row, plan] = [this.rows.get(name), plans?.get(name)];
    // The old copy of a name that is in use comes from a directory that has joined later. It is added when it is ready.
    if (row?.phase === "done" || (row === undefined && resource.diskBytes > 0)) return undefined;
    // A replica that does not have the name only tells what its deployment waits for.
    if (resource.id < 0) return undefined;
    if (error !== undefined) return `${importing}, which has failed: ${error}`;
    if (plans === undefined) return "the data directories are reading the files of an earlier release";
    if (row === undefined && plan?.state !== "open")
      return !isLeader && plan?.origin?.deployment === self?.history?.deployment ? importing : undefined;
    if (row?.phase === "loading" || plan?.state === "over" || this.#receiver?.name === name) return importing;
    const wait =
      plan === undefined
        ? "the data directories that have them"
        : (plan.choice.wait ?? promisedChoice(plan.choice, plan.deployment).wait);
    if (wait === undefined) return importing;
    return `it is still in the files of an earlier release, and its import waits for ${wait}. Start those machines with this release and their data directories. If their data is gone for good, run: ${commandFor(name, "recover")}`;
  }

  #advance(name: string, gate: Gate): void {
    const { plans, self, isComplete } = this.findings;
    const [row, plan] = [this.rows.get(name), plans?.get(name)];
    const isOpen = gate.inner !== undefined;
    if (!isOpen && this.#reasonOf(gate) === undefined)
      return void gate.context.soon(() => gate.server && gate.context.summaryChanged());
    if (row?.phase === "loading") return void this.#propose(gate, { op: "load" });
    if (row?.phase === "done" || plans === undefined || this.#receiver?.name === name) return;
    if (plan === undefined && row?.phase !== "awaiting") return;
    const isForced = this.forced.has(name) || (row?.phase === "awaiting" && row.isForced);
    if (plan?.state === "over" ? this.isForeign(plan.origin) : plan?.isOwn === false && !isForced) {
      if (!isOpen && row?.phase !== "released") this.#propose(gate, { op: "release" });
    } else if (plan?.state === "over") {
      if (row !== undefined) this.#propose(gate, { op: "cancel" });
    } else if (!isOpen && (row?.phase !== "awaiting" || row.isForced !== isForced))
      this.#propose(gate, { op: "await", isForced });
    else if (isComplete && this.#receiver === undefined) {
      const choice = plan && (isForced ? plan.choice : promisedChoice(plan.choice, self!.history!.deployment));
      if (isForced || (choice !== undefined && choice.wait === undefined)) this.#import(name, gate, choice?.best);
    }
  }

  #import(name: string, gate: Gate, copy: Found | undefined): void {
    const { history, services } = this.findings.self!;
    const origin = originOf(copy, history!.deployment, services);
    const seal = (pages: number): void => this.#propose(gate, { op: "seal", pages, origin });
    if (copy === undefined) return void seal(0);
    const transfer = `${this.#parts.idPrefix}${++this.#transfers}`;
    this.#receiver = new Receiver(
      this.#parts,
      { name, peer: copy.host.peer, transfer },
      {
        isWhole: gate.inner === undefined,
        now: () => gate.context.now,
        stage: (number, page, done) => this.#propose(gate, { op: "stage", number }, page, done),
        finish: (pages) => {
          this.#endTransfer();
          seal(pages);
        },
        fail: (error) => {
          this.#endTransfer();
          if (error === undefined) return;
          this.#fail(gate, error);
          gate.context.after(retryMs, () => {
            gate.error = undefined;
            this.#parts.changed();
          });
        },
      },
    );
  }

  #endTransfer(): void {
    this.#receiver?.end();
    this.#receiver = undefined;
    this.#parts.changed();
  }

  #propose(gate: Gate, step: Step, page?: Uint8Array, done?: () => void): void {
    gate.isBusy = true;
    gate.context.propose(proposalOf(step, page), (outcome) => {
      gate.isBusy = false;
      if (outcome instanceof Error) return this.#fail(gate, outcome.message);
      if (step.op === "load") gate.changed();
      if (step.op === "seal") this.forced.delete(gate.context.resource.name);
      done?.();
      this.#parts.changed();
    });
  }

  #fail(gate: Gate, error: string): void {
    const { name } = gate.context.resource;
    if (this.#receiver?.name === name) this.#endTransfer();
    gate.error = error;
    gate.context.report(
      "file-unusable",
      `cannot import ${JSON.stringify(name)} from the files of an earlier release: ${error}`,
    );
  }
}
