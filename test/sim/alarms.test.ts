import { expect, test } from "vitest";
import { Alarms } from "../../src/sim/alarms.ts";
import type { Endpoint, SimEvent } from "../../src/sim/link-ends.ts";
import { EventQueue } from "../../src/sim/queue.ts";

test("a crashed process is not woken, and its pending timer does not keep it in memory", () => {
  const queue = new EventQueue<SimEvent<string>>();
  const alarms = new Alarms<string>(queue);
  const woken: number[] = [];
  const owner = { input: (event: SimEvent<string>) => woken.push(event.process) } as unknown as Endpoint<string>;
  for (const process of [1, 2]) {
    alarms.add(process);
    alarms.want(process, owner, 10);
  }
  alarms.clear(1);
  const due = [queue.next(10)!, queue.next(10)!];
  for (const event of due) alarms.dispatch(event);
  expect(woken).toEqual([2]);
  expect(due.map((event) => alarms.take(event))).toEqual([false, true]);
});
