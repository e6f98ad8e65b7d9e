import { useEffect, useState } from "preact/hooks";
import type { SchedulesAnswer } from "../../../src/operate/http/schemas.ts";
import { printableText } from "../escapes.ts";
import { formatDateTime } from "../format.ts";
import { GuardedButton } from "../guarded-button.tsx";
import { relativeTime } from "./job-text.ts";
import { ListNotice, offsetIn, Pager, pageSize } from "./list-parts.tsx";
import type { QueueProps } from "./queue-state.ts";
import { useAnswer } from "./use-answer.ts";

const restMs = 5_000;
const units = [
  ["d", 86_400_000],
  ["h", 3_600_000],
  ["min", 60_000],
] as const;

/** The schedules of a queue, with their buttons. */
export function ScheduleList({ queue, endpoint, actionClient }: QueueProps) {
  const [total, setTotal] = useState(Number.POSITIVE_INFINITY);
  const offset = offsetIn(total);
  const { answer, failure } = useAnswer<SchedulesAnswer>(
    endpoint,
    "queues/schedules",
    { queue, offset, limit: pageSize },
    restMs,
  );
  useEffect(() => answer && setTotal(answer.total), [answer]);
  return (
    <>
      <Pager list="schedules" offset={offset} total={answer?.total ?? 0} order="by name" />
      <ListNotice what="schedules" count={answer?.total} failure={failure} />
      <ol>
        {answer?.schedules.map((schedule) => (
          <li key={schedule.name}>
            <p class="job job-title">
              <strong>{printableText(schedule.name)}</strong>
              <span>{printableText(timingText(schedule))}</span>
              <span class="why">
                next run {relativeTime(schedule.nextAt)}, at {nextRunText(schedule)}
              </span>
            </p>
            <div class="queue-buttons">
              <GuardedButton
                title="Add an extra run. The next one keeps its time"
                run={() => actionClient.schedule("run", queue, schedule.name)}
              >
                Run now
              </GuardedButton>
              <GuardedButton
                question={`Remove the schedule ${printableText(schedule.name)}? An application that sets it at its start brings it back.`}
                run={() => actionClient.schedule("remove", queue, schedule.name)}
              >
                Remove
              </GuardedButton>
            </div>
          </li>
        ))}
      </ol>
    </>
  );
}

/** The time in the schedule's zone, in which it matches the cron pattern, and in the user's if that differs. */
function nextRunText({ nextAt, timeZone }: SchedulesAnswer["schedules"][number]): string {
  const [own, local] = [formatDateTime(nextAt, timeZone ?? undefined), formatDateTime(nextAt)];
  return own === local ? own : `${own} (${local} here)`;
}

function timingText({ everyMs, cron, timeZone }: SchedulesAnswer["schedules"][number]): string {
  if (everyMs === null) return cron === null ? "set by BullMQ" : `${cron} (${timeZone ?? "worker’s time zone"})`;
  const [unit, unitMs] = units.find(([, ms]) => everyMs % ms === 0) ?? ["s", 1_000];
  return `every ${everyMs / unitMs} ${unit}`;
}
