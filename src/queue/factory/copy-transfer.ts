/** Both ends of the transfer of one closed file, in parts that are sent one at a time. */
import type { ExtensionHooks } from "../../api/extension.js";
import type { FileSummary } from "../file/closed-file.js";
import type { FileBytes } from "../file/file-bytes.js";
import { Condition } from "../group/condition.js";
import { reservedBytes } from "../group/members.js";
import {
  askFactory,
  type CopyOrigin,
  type CopyReply,
  type CopyRequest,
  copyStepMs,
  type FactoryAddress,
  type OfferReason,
} from "./copy-messages.js";

/** A part must cross a slow link within the timeout of one request. */
const partMaxBytes = 1_048_576;

const partBytesOf = (hooks: ExtensionHooks): number => Math.min(partMaxBytes, hooks.maxPayloadBytes - reservedBytes);

/** What is offered, to whom, and until when by `schedule.now`. */
export interface Offer {
  readonly queue: string;
  readonly reason: OfferReason;
  readonly to: readonly FactoryAddress[];
  readonly deadline: number;
}

/** Offers a file, and sends it to the factories that want it. @returns the last reply of each, in the order of `to` */
export async function sendFile(
  hooks: ExtensionHooks,
  { queue, reason, to, deadline }: Offer,
  content: FileBytes,
  { history, horizon, isNeeded, erasedAt, trailer }: FileSummary,
  origin: CopyOrigin,
): Promise<CopyReply[]> {
  if (trailer === undefined) throw new Error("its file is damaged or incomplete");
  const ask = (one: FactoryAddress, request: CopyRequest, bytes?: Uint8Array): Promise<CopyReply> =>
    askFactory(hooks, one, request, Math.min(copyStepMs, deadline - hooks.schedule.now), bytes);
  const size = content.size + trailer.length;
  let replies = await Promise.all(
    to.map((one) => ask(one, { op: "offer", queue, reason, size, history, horizon, isNeeded, erasedAt, ...origin })),
  );
  for (let offset = 0; offset < size;) {
    const limits = replies.flatMap((reply) => (reply.outcome === "more" ? reply.partBytes : []));
    if (limits.length === 0) break;
    const partBytes = Math.max(1, Math.min(partBytesOf(hooks), ...limits));
    const rest =
      offset < content.size ? await content.read(offset, partBytes) : trailer.subarray(offset - content.size);
    const part = rest.subarray(0, partBytes);
    replies = await Promise.all(
      replies.map((reply, index) =>
        reply.outcome === "more" ? ask(to[index]!, { op: "part", queue, offset }, part) : reply,
      ),
    );
    offset += part.length;
  }
  return replies;
}

/**
 * The receiving end of an offer. Each request is answered only when its part has been consumed, so one part is in
 * memory at a time, and the reply to the last part means that the copy is on disk.
 */
export class IncomingFile {
  readonly from: string;
  readonly #hooks: ExtensionHooks;
  readonly #size: number;
  readonly #arrivals: Condition;
  #offset = 0;
  #part: Uint8Array | undefined;
  #reply: (reply: CopyReply | Promise<CopyReply>) => void = () => {};

  constructor(hooks: ExtensionHooks, from: string, size: number) {
    this.from = from;
    this.#hooks = hooks;
    this.#size = size;
    this.#arrivals = new Condition(hooks.schedule);
  }

  /** Runs `store`, which may read the file's chunks. @returns the reply to the offer */
  begin(store: (chunks: AsyncIterable<Uint8Array>) => Promise<CopyReply>): Promise<CopyReply> {
    const reply = this.#nextReply();
    const stored = store(this.#chunks());
    const finish = (): void => this.#reply(stored);
    stored.then(finish, finish);
    return reply;
  }

  /** @returns the reply to the part */
  take(offset: number, part: Uint8Array): Promise<CopyReply> {
    if (offset !== this.#offset) throw new Error("a part is missing");
    this.#offset += part.length;
    this.#part = part;
    const reply = this.#nextReply();
    this.#arrivals.notify();
    return reply;
  }

  /** Makes the chunks end with an error, unless all have arrived. */
  abort(): void {
    this.#arrivals.end();
  }

  #nextReply(): Promise<CopyReply> {
    return new Promise((resolve) => {
      this.#reply = resolve;
    });
  }

  async *#chunks(): AsyncIterable<Uint8Array> {
    while (this.#offset < this.#size) {
      this.#part = undefined;
      this.#reply({ outcome: "more", partBytes: partBytesOf(this.#hooks) });
      if (!(await this.#arrivals.until(() => this.#part !== undefined, copyStepMs)))
        throw new Error("the rest of the file has not arrived");
      yield this.#part!;
    }
  }
}
