/** The messages for a queue that data directories may not begin yet. */
import { commandFor, contentOf } from "../model/store-name.ts";
import type { FoundingWait } from "../types.ts";

/** @returns a string that continues "the queue …", and what to do */
export function describeFirstStartWait(
  queue: string,
  { cause, addresses }: FoundingWait,
): { readonly text: string; readonly remedy: string } {
  const recover = commandFor(queue, "recover");
  const places = addresses.join(", ");
  const startOthers = "start the other machines with their data directories, and check HEARSAY_PEERS or HEARSAY_SEEDS";
  switch (cause) {
    case "unanswered": {
      const [has, machine, it] =
        addresses.length === 1 ? ["has", "that machine", "it is"] : ["have", "those machines", "they are"];
      return {
        text: `waits for ${places}, which ${has} not answered and may have its ${contentOf(queue)}`,
        remedy: `start ${machine} with the same HEARSAY_NETWORK, secret and peers. If ${it} gone for good, correct HEARSAY_PEERS on all machines, or run: ${recover}`,
      };
    }
    case "too-few":
      return {
        text: `waits for three data directories, because with seeds or host names fewer can't tell a new deployment from one whose machines are down (running at ${places})`,
        remedy: `${startOthers}. If there are none, or their data is gone for good, run: ${recover}`,
      };
    case "no-majority":
      return {
        text: `is unknown to the running machines, and waits for a majority of the data directories to say whether it exists${places && ` (missing or unable to write at ${places})`}`,
        remedy: `look for full disks in their logs, or ${startOthers}. If their data is gone for good, run: ${recover}`,
      };
    case "upgrade":
      return {
        text: `waits for a majority of the data directories that an earlier release has used, before it upgrades their files${places && ` (missing at ${places})`}`,
        remedy: `${startOthers}. If their data is gone for good, run: ${recover}`,
      };
    case "elsewhere":
      return {
        text: `exists, but no running machine has it${places && ` (its voters were at ${places})`}`,
        remedy: `${startOthers}. If their data is gone for good, run: ${recover}`,
      };
  }
}
