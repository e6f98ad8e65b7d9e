/** The messages for a queue that lacks a majority of its voters. Errors, warnings and `hearsay doctor` share them. */
import { shellWord } from "../model/shell-word.js";
import type { VotingStatus } from "../types.js";
import type { VoterShortage } from "./members.js";

/** Undefined unless the queue waits for its voters. */
export function voterShortageOf(voting: VotingStatus | undefined): VoterShortage | undefined {
  if (voting === undefined || !voting.needsMajority || voting.hasMajority) return undefined;
  const { voters } = voting;
  const absent = voters.filter(({ isPresent }) => !isPresent).map(({ address }) => address);
  const failing = voters.filter(({ error }) => error !== undefined).map(({ address }) => address);
  return { voters: voters.length, absent, failing };
}

/** @returns a string that continues "the queue …", and what to do */
export function describeShortage(
  queue: string,
  { voters, absent, failing }: VoterShortage,
): { readonly text: string; readonly remedy: string } {
  const recover = `hearsay queue recover ${shellWord(queue)}`;
  if (voters === 1 && absent.length === 1) {
    return {
      text: `waits for its only voter (last seen at ${absent[0]}), which stopped last and so has the latest jobs`,
      remedy: `start that machine with its data directory, and check HEARSAY_PEERS or HEARSAY_SEEDS. If its data is gone for good, run: ${recover}`,
    };
  }
  const causes: string[] = [];
  const remedies: string[] = [];
  if (failing.length > 0) {
    causes.push(`${failing.length} cannot store it (at ${failing.join(", ")})`);
    remedies.push("look for full disks in their logs");
  }
  if (absent.length > 0) {
    causes.push(`${absent.length} ${absent.length === 1 ? "is" : "are"} missing (last seen at ${absent.join(", ")})`);
    remedies.push(
      `start the other machines with their data directories, and check HEARSAY_PEERS or HEARSAY_SEEDS. If their data is gone for good, run: ${recover}`,
    );
  }
  const text = `waits for a majority of its ${voters} voters, because ${causes.join(" and ")}`;
  return { text, remedy: remedies.join(", or ") };
}
