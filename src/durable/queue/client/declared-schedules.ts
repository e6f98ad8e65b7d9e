/**
 * A process declares its schedules when it starts, and seldom awaits that. If the other replicas start late, the call
 * times out, and nothing would ever repeat it. So the command is retried even after the timeout, until the schedule is
 * stored, replaced or removed, or the handle is closed.
 */
import { HearsayError } from "../../../peer/api/errors.ts";
import type { Group } from "../group/group.ts";
import type { JobRecord } from "../model/records.ts";
import type { ArgsOf } from "../protocol/commands.ts";
import type { QueueCallOptions } from "../types.ts";
import type { Client } from "./client.ts";
import { errorOf } from "./errors.ts";

interface Declaration {
  giveUp(): void;
  hasTimedOut: boolean;
}

/** The schedules of one handle that are not stored yet. */
export class DeclaredSchedules {
  readonly #group: Group;
  readonly #client: Client;
  /** The latest declaration of each name. */
  readonly #declared = new Map<string, Declaration>();

  constructor(group: Group, client: Client) {
    this.#group = group;
    this.#client = client;
  }

  /** @throws HearsayError as a rejection: like `Client.command` */
  async declare(owner: object, args: ArgsOf<"setSchedule">, job: JobRecord, options: QueueCallOptions): Promise<void> {
    const { name } = args;
    const { queue, hooks } = this.#group;
    const declaration: Declaration = { giveUp: () => {}, hasTimedOut: false };
    const isLatest = (): boolean => this.#declared.get(name) === declaration;
    try {
      await this.#client.wait<void>(owner, "schedule", options, ({ resolve, reject }) => {
        this.cancel(name);
        this.#declared.set(name, declaration);
        declaration.giveUp = this.#client.lanes.change.push("setSchedule", args, [job], {
          onResult: (result) => {
            const error = errorOf(queue, result);
            if (isLatest()) this.#declared.delete(name);
            if (error === undefined) resolve();
            else if (!declaration.hasTimedOut) reject(error);
            else
              hooks.emit({
                type: "storage",
                code: "schedule-not-stored",
                path: "",
                message: `the schedule ${JSON.stringify(name)} was not stored, because ${error.message}`,
              });
          },
        });
        return () => {};
      });
    } catch (error) {
      declaration.hasTimedOut = error instanceof HearsayError && error.code === "timeout" && isLatest();
      if (declaration.hasTimedOut)
        throw new HearsayError(
          "timeout",
          `${(error as Error).message}. The schedule will be stored when the queue is available`,
        );
      declaration.giveUp();
      if (isLatest()) this.#declared.delete(name);
      throw error;
    }
  }

  /**
   * Cancels a declaration that has timed out. A declaration whose caller is still waiting is not canceled, and the lane
   * keeps it ahead of any later command.
   */
  cancel(name: string): void {
    const declaration = this.#declared.get(name);
    if (declaration?.hasTimedOut) declaration.giveUp();
    this.#declared.delete(name);
  }

  end(): void {
    for (const name of this.#declared.keys()) this.cancel(name);
  }
}
