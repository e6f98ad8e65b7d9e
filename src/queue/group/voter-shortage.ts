/** The messages for a queue that lacks a majority of its voters. Errors, warnings and `hearsay doctor` share them. */
import type { ExtensionHooks } from "../../api/extension.js";
import { shellWord } from "../model/shell-word.js";
import type { VotingStatus } from "../types.js";
import type { VoterShortage } from "./members.js";

/** The voters that a queue waits for. Undefined unless it lacks a majority. */
export function voterShortageOf(voting: VotingStatus | undefined): VoterShortage | undefined {
  if (voting === undefined || !voting.needsMajority || voting.hasMajority) return undefined;
  const { voters, services } = voting;
  const absent = voters.filter(({ isPresent }) => !isPresent).map(({ address }) => address);
  const failing = voters.filter(({ error }) => error !== undefined).map(({ address }) => address);
  return { voters: voters.length, absent, failing, services };
}

/**
 * The services for which a process speaks. Empty for a data directory without a name. Undefined for a process with
 * neither a name nor a directory, such as a command, which may be run for any service.
 */
export function ownServicesOf({ serviceNames, dataDirectory }: ExtensionHooks): readonly string[] | undefined {
  return serviceNames.length > 0 || dataDirectory !== undefined ? serviceNames : undefined;
}

/**
 * The remedy for a queue of another service, or undefined if the queue may be the reader's. Directories store the queues
 * of all services, and see one wait whenever its service is stopped. A recovery from their side could lose jobs, or
 * split the queue.
 */
function foreignRemedy({ services }: VoterShortage, own: readonly string[] | undefined): string | undefined {
  if (!Array.isArray(services) || own === undefined || services.length + own.length === 0) return undefined;
  if (services.some((name) => own.includes(name))) return undefined;
  const names = services.length === 0 ? "" : ` (${services.map((name) => JSON.stringify(name)).join(", ")})`;
  return `it belongs to another service${names}, and continues when that service's machines are back`;
}

/**
 * @param own - the reader's services: see {@link ownServicesOf}
 * @returns a string that continues "the queue …", and what to do
 */
export function describeShortage(
  queue: string,
  shortage: VoterShortage,
  own?: readonly string[],
): { readonly text: string; readonly remedy: string } {
  const { voters, absent, failing } = shortage;
  const recover = `hearsay queue recover ${shellWord(queue)}`;
  const foreign = foreignRemedy(shortage, own);
  if (voters === 1 && absent.length === 1) {
    return {
      text: `waits for its only voter (last seen at ${absent[0]}), which stopped last and so has the latest jobs`,
      remedy:
        foreign ??
        `start that machine with its data directory, and check HEARSAY_PEERS or HEARSAY_SEEDS. If its data is gone for good, run: ${recover}`,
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
      foreign ??
        `start the other machines with their data directories, and check HEARSAY_PEERS or HEARSAY_SEEDS. If their data is gone for good, run: ${recover}`,
    );
  }
  const text = `waits for a majority of its ${voters} voters, because ${causes.join(" and ")}`;
  return { text, remedy: remedies.join(", or ") };
}

/**
 * The remedy for a data directory that was started without the other machines of its queues.
 *
 * @param hasNames - whether it or one of those queues has a service name. A recovery of all its queues could then
 *   include those of other services
 */
export function recoverAloneRemedy(hasNames: boolean): string {
  return hasNames
    ? "If those are gone for good, run this for each queue of your own service: hearsay queue recover <queue> --copies 1"
    : "If those are gone for good, run: hearsay queue recover --copies 1";
}
