import type { JobAnswer } from "../../../src/operate/http/schemas.ts";
import { handlerGoesOn, type JobAction } from "../action-client.ts";
import { printableText } from "../escapes.ts";
import type { QueueProps } from "./queue-state.ts";

/** The actions that a job's state allows. */
export function JobButtons({ job, queue, actionClient }: QueueProps & { readonly job: JobAnswer }) {
  const { state, key } = job;
  const act = (action: JobAction) => (): void => {
    const warning = `${state === "running" ? `It is running. ${handlerGoesOn} ` : ""}This can’t be undone.`;
    if (action !== "remove" || confirm(`Remove the job ${printableText(key ?? job.id)}? ${warning}`))
      void actionClient.jobs(action, queue, [job]);
  };
  return (
    <div class="queue-buttons">
      {state === "waiting" || state === "delayed" ? (
        <button type="button" title="Start it before the other jobs of its priority" onClick={act("promote")}>
          Run now
        </button>
      ) : null}
      {state === "failed" || state === "doubtful" ? (
        <button type="button" onClick={act("retry")}>
          Retry
        </button>
      ) : null}
      <button type="button" onClick={act("remove")}>
        Remove
      </button>
    </div>
  );
}
