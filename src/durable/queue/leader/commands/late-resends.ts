/**
 * Replicas forget old senders to save memory, and can't tell whether a sender has exited or is cut off by a long
 * partition. A resend from a forgotten sender would look like a new call, and take effect twice. So a sender says how
 * long it has been trying, and the leader does not run the command if it has forgotten anything from that time.
 */
import { resendMaxMs } from "../../model/call-results.ts";
import type { Command, CommandName, CommandResult } from "../../protocol/commands.ts";
import type { Term } from "../../replication/term.ts";

/** Allows for the time that the request has taken, and for differences between the replicas' clocks. */
const marginMs = resendMaxMs / 2;
/**
 * Commands that run however late they are resent, because there may be no caller to receive an error. Each is tied to
 * one attempt, or declares a state.
 */
const alwaysRun: ReadonlySet<CommandName> = new Set(["finish", "reclaim", "withdraw", "setSchedule"]);

/** As after any other timeout, the caller does not learn whether its call has taken effect. */
export const tooLate: CommandResult = {
  refusal: "timeout",
  reason: "it was out of reach for too long, and no longer knows whether the call has taken effect",
};

/**
 * Whether a command may have run without leaving a trace. For an `add`, the horizon says up to when jobs have been
 * forgotten. For other commands, `CallResults.forgottenUntil` says up to when results have been dropped.
 *
 * @param resentForMs - the time since the first try whose outcome is unknown
 * @param isSenderKnown - whether the store has results of the command's sender and lane
 */
export function mayBeForgotten(
  { copy, group }: Term,
  { name, isResent, records = [] }: Command,
  resentForMs: number,
  isSenderKnown: boolean,
): boolean {
  if (!isResent || resentForMs < marginMs || alwaysRun.has(name)) return false;
  const { store } = copy;
  const ageMs = resentForMs + marginMs;
  if (name === "add")
    return (
      store.horizon >= Math.max(0, copy.now - ageMs) && records.some((one) => one.type === "job" && !store.knows(one))
    );
  const { forgottenUntil } = store.calls;
  return !isSenderKnown && forgottenUntil !== undefined && forgottenUntil >= group.schedule.clockMs() - ageMs;
}
