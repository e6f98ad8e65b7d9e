/**
 * Keeps the jobs of one of BullMQ's Redis databases out of the queue of another. The database that opens a queue first
 * gets its plain name, and a label says which that was. The others get `db<number>/` before the name. So after a new
 * start, the same name may stand for another database.
 */
import { databaseLabel, type Endpoint, type Item, isJob, registryOf } from "../../../../durable/queue/internal.ts";
import { knownQueues, withQueue } from "../../../../durable/queue-admin/survey.ts";
import type { Peer } from "../../../../peer/api/peer.ts";
import { usageFailure } from "../../failure.ts";

const numbered = /^db(\d+)\/(.*:.*)$/s;

/**
 * @param name - the queue that gets the import
 * @param exported - the queue of the export
 * @returns a check for each item of the export. Its label comes before any job
 * @throws Failure as a rejection, and from the check, if the two queues belong to different databases
 */
export async function databaseCheck(
  peer: Peer,
  name: string,
  exported: string,
  waitMs: number,
): Promise<(item: Item) => void> {
  const [, number, plain = name] = numbered.exec(name) ?? [];
  const exists = plain === name || (await knownQueues(peer, waitMs)).some((known) => known.name === plain);
  const first = exists ? await withQueue(peer, plain, waitMs, () => labelOf(peer, plain, waitMs)) : undefined;
  const check = (database: string | undefined): void => {
    const fitting = database === first ? plain : `db${database}/${plain}`;
    if (database === undefined || fitting === name || (number ?? first) === undefined) return;
    const own = number === first || number === database ? "is not in use" : `belongs to database ${number ?? first}`;
    throw usageFailure(
      `this export has the jobs of BullMQ's database ${database}, and the queue ${JSON.stringify(name)} ${own}. Import it as ${JSON.stringify(fitting)}`,
    );
  };
  check(numbered.exec(exported)?.[1]);
  return (item) => {
    if (!isJob(item) && item.name === `label:${databaseLabel}` && !numbered.test(exported))
      check(JSON.parse(item.value));
  };
}

async function labelOf(peer: Peer, name: string, waitMs: number): Promise<string | undefined> {
  const { client } = registryOf<Endpoint>(peer).byName.get(name)!;
  return (await client.command(peer, "settings", {}, { waitMs })).value!.labels[databaseLabel];
}
