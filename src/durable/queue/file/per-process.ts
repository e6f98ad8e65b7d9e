/** State that all queue files of a process share. */
import type { Schedule } from "../../../peer/api/scheduling/schedule.ts";

/** Makes a getter for one value per process. Each virtual peer stands for a process of its own. */
export function perProcess<Value>(create: (schedule: Schedule) => Value): (schedule: Schedule) => Value {
  const values = new WeakMap<object, Value>();
  return (schedule) => {
    const { runner } = schedule;
    const owner = runner.isVirtual ? runner : globalThis;
    if (!values.has(owner)) values.set(owner, create(schedule));
    return values.get(owner)!;
  };
}
