import type { JobAnswer } from "../../../src/operate/http/schemas.ts";
import { handlerGoesOn, type JobAction } from "../action-client.ts";
import { printableText } from "../escapes.ts";
import { GuardedButton } from "../guarded-button.tsx";
import type { QueueProps } from "./queue-state.ts";

/** The actions that a job's state allows. */
export function JobButtons({ job, queue, actionClient }: QueueProps & { readonly job: JobAnswer }) {
  const { state, key } = job;
  const act = (action: JobAction) => () => actionClient.jobs(action, queue, [job]);
  const warning = `${state === "running" ? `It is running. ${handlerGoesOn} ` : ""}This can’t be undone.`;
  const exception = job.group ? ", but after the earlier jobs of its group" : "";
  return (
    <div class="queue-buttons">
      {state === "waiting" || state === "delayed" ? (
        <GuardedButton title={`Start it before the other jobs of its priority${exception}`} run={act("promote")}>
          Run now
        </GuardedButton>
      ) : null}
      {state === "failed" || state === "doubtful" ? <GuardedButton run={act("retry")}>Retry</GuardedButton> : null}
      <GuardedButton question={`Remove the job ${printableText(key ?? job.id)}? ${warning}`} run={act("remove")}>
        Remove
      </GuardedButton>
    </div>
  );
}
