/** Sends the pages of an import to the leader of a queue or store, wherever that runs. */
import type { ExtensionHooks } from "../../../peer/api/extension.ts";
import type { Peer } from "../../../peer/api/peer.ts";
import { Endpoint } from "../../queue/endpoint/endpoint.ts";
import type { Group } from "../../queue/group/group.ts";
import { Requests } from "../../queue/group/storage-requests.ts";
import type { QueueRecord } from "../../queue/model/records.ts";
import type { ArgsOf, CommandName, ResultOf } from "../../queue/protocol/commands.ts";

/** Longer than a change of the leader takes. Whoever imports tries again after a timeout. */
const waitMs = 30_000;

/** One use of a name. A drain does not wait for its calls. */
export class NameSender implements AsyncDisposable {
  readonly #endpoint: Endpoint;
  readonly #requests: Requests;
  readonly #service: string | undefined;
  readonly #stopWatching: () => void;

  constructor(peer: Peer, hooks: ExtensionHooks, name: string) {
    this.#endpoint = Endpoint.acquire(peer, hooks, name);
    this.#requests = Requests.of(peer, hooks);
    this.#service = peer.service;
    this.#stopWatching = peer.onDrain(() => this.#endpoint.client.abort(this));
  }

  get group(): Group {
    return this.#endpoint.group;
  }

  /** Whether a running replica has the name. */
  async exists(): Promise<boolean> {
    const { group } = this;
    await group.changes.until(() => group.isReady);
    return group.replicas.length > 0;
  }

  /** Opens the name as an application does, so that it is created if no deployment has it. */
  create(copies?: number): void {
    this.#requests.set(this.group.queue, this, { use: "wanted", service: this.#service, copies });
  }

  /** @throws HearsayError as a rejection: like `Client.command` */
  send<Name extends CommandName>(
    name: Name,
    args: ArgsOf<Name>,
    records?: readonly QueueRecord[],
  ): Promise<ResultOf<Name>> {
    return this.#endpoint.client.command(this, name, args, { waitMs, records });
  }

  async [Symbol.asyncDispose](): Promise<void> {
    this.#stopWatching();
    this.#requests.set(this.group.queue, this, undefined);
    await this.#endpoint.release();
  }
}
