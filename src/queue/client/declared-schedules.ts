/**
 * A process declares its schedules when it starts, and seldom awaits that. If the other replicas start late, the call
 * times out, and nothing would ever repeat it. So a schedule stays declared until it is stored, or its handle replaces
 * it, unschedules it or closes.
 */
import { HearsayError } from "../../api/errors.js";
import type { Group } from "../group/group.js";
import type { JobRecord } from "../model/records.js";
import type { ArgsOf } from "../protocol/commands.js";
import { errorOf } from "./errors.js";
import type { Lane } from "./lane.js";
import type { Send } from "./paging.js";

/** The schedules of one handle that are not stored yet. */
export class DeclaredSchedules {
  readonly #group: Group;
  readonly #lane: Lane;
  /** By name. `giveUp` is set once the call has timed out. */
  readonly #declared = new Map<string, { giveUp?: () => void }>();

  constructor(group: Group, lane: Lane) {
    this.#group = group;
    this.#lane = lane;
  }

  /** @throws HearsayError as a rejection: like `send` */
  async declare(send: Send, args: ArgsOf<"setSchedule">, job: JobRecord): Promise<void> {
    const { name } = args;
    const declaration: { giveUp?: () => void } = {};
    const isLatest = (): boolean => this.#declared.get(name) === declaration;
    this.cancel(name);
    this.#declared.set(name, declaration);
    try {
      await send("setSchedule", args, [job]);
    } catch (error) {
      if (!(error instanceof HearsayError && error.code === "timeout" && isLatest())) throw error;
      declaration.giveUp = this.#lane.push("setSchedule", args, [job], {
        onResult: (result) => {
          this.#declared.delete(name);
          const refusal = errorOf(this.#group.queue, result);
          const message = `the schedule ${JSON.stringify(name)} was not stored, because ${refusal?.message}`;
          if (refusal !== undefined) this.#group.hooks.emit({ type: "storage", path: "", message });
        },
      });
      throw new HearsayError("timeout", `${error.message}. The schedule will be stored when the queue is available`);
    } finally {
      if (isLatest() && declaration.giveUp === undefined) this.#declared.delete(name);
    }
  }

  cancel(name: string): void {
    this.#declared.get(name)?.giveUp?.();
    this.#declared.delete(name);
  }

  end(): void {
    for (const name of this.#declared.keys()) this.cancel(name);
  }
}
