/** `hearsay seed`: runs a seed until it is stopped. */

import { isConfined } from "../../../../peer/net/security/exposure.ts";
import { readSeedsFile } from "../../../../peer/storage/seeds-file.ts";
import { classicSeedHost } from "../../../../protocol/classic/listen-host.ts";
import { type Address, splitAddress } from "../../../../protocol/core/model/address.ts";
import type { SeedEvent } from "../../../../protocol/seed/seed-core.ts";
import { openToAll, Seed, sharedLogName } from "../../../../runtime/create-seed.ts";
import { environment, listenPlace } from "../../../../runtime/environment.ts";
import { given } from "../../../../runtime/option-checks.ts";
import { exitFine } from "../../exit-codes.ts";
import { classicConfig, impliedConfig } from "../../options/contacts.ts";
import { endpointSettings, type HttpOptions, openEndpoint, printEndpoint } from "../../options/http-options.ts";
import { portArgument } from "../../options/port-argument.ts";
import { printClassicReach, printSecurity, type SecretOptions, secretOf } from "../../options/security.ts";
import { printedLog } from "../../terminal/log-print.ts";
import type { OutputOptions } from "../../terminal/output.ts";
import { logFolder, startOnTypedPort } from "../../terminal/port-prompt.ts";
import { takeTerminal } from "../../terminal/shutdown-signal.ts";
import { StandardInput } from "../../terminal/standard-input.ts";

/** The options of `hearsay seed`. */
export interface SeedCommandOptions extends OutputOptions, HttpOptions, SecretOptions {
  /** Default: typed, as an argument or on standard input. */
  readonly port?: number;
  /** Default: all interfaces with a secret or `insecure`. Otherwise loopback, or for a typed port, what the list needs. */
  readonly host?: string;
  /** Default: `hearsay`. */
  readonly network?: string;
  /** List of seeds. The seed warns if it is not in the list. Default: `config.txt`. */
  readonly config?: string;
  /** See {@link logFolder}. */
  readonly logDir?: string;
}

/** Runs a seed until it is stopped. Resolves with the exit code. */
export async function runSeed(word: string | undefined, options: SeedCommandOptions): Promise<number> {
  const argument = portArgument("seed", word, options);
  const { output, shutdown } = takeTerminal(options, "server");
  const httpPlace = await endpointSettings(options);
  const place = listenPlace(options);
  const setPort = argument === undefined ? place.port : undefined;
  const isPortTyped = setPort === undefined;
  // With a typed port and without a secret, the seed starts like the original program, and accepts anyone.
  const isOriginals = isPortTyped && isConfined(secretOf(options));
  const list = await seedListOf(options, isOriginals);
  const listed = isOriginals ? (list?.seeds ?? environment.seeds ?? []) : undefined;
  const hostOf = (port: number) => place.host ?? (listed && classicSeedHost(listed, port));
  const log = printedLog(output, seedFields, "stdout");
  let forwardEvent: (event: SeedEvent) => void = () => {};
  const start = (port: number) =>
    Seed.start({
      port,
      host: hostOf(port),
      ...given({ network: options.network }),
      logDir: logFolder(options, isPortTyped),
      logName: isPortTyped ? sharedLogName : undefined,
      ...secretOf(options),
      ...(isOriginals && openToAll),
      ...log,
      onEvent(event, level) {
        log.onEvent(event, level);
        forwardEvent(event);
      },
    });
  const input = new StandardInput();
  const prompt = { owner: "seed", argument, options, input, output, shutdown } as const;
  const seed = await (isPortTyped ? startOnTypedPort(prompt, start).finally(() => input.close()) : start(setPort));
  if (seed === undefined) return exitFine;
  output.log(`Seed is listening on port ${seed.port}`);
  output.event("listening", { port: seed.port });
  if (listed !== undefined) printClassicReach(output, seed.port, hostOf(seed.port), place, listed.length > 0);
  else printSecurity(output, options, seed.secrets);
  if (list !== undefined && !names(list.seeds, seed.port)) {
    output.warning(
      `${list.path} names no seed with port ${seed.port}: peers that read this file will not find this seed`,
    );
  }
  const endpoint = await openEndpoint(httpPlace, output, async () => {
    const { SeedSubject } = await import("../../../http/seed-subject.ts");
    const subject = new SeedSubject(seed);
    forwardEvent = (event) => subject.event(event);
    return subject;
  });
  printEndpoint(endpoint, output);
  await shutdown.requested;
  await endpoint?.close();
  await seed.close();
  output.event("left");
  return exitFine;
}

/**
 * The list through which peers would look for this seed: `--config`, or else the `config.txt` that peers in this folder
 * read.
 *
 * @throws SeedsFileError as a rejection, if there is a list that can't be read
 */
async function seedListOf(
  { config }: SeedCommandOptions,
  isOriginals: boolean,
): Promise<{ path: string; seeds: Address[] } | undefined> {
  const path = config ?? (isOriginals ? classicConfig() : impliedConfig({}));
  return path === undefined ? undefined : { path, seeds: await readSeedsFile(path) };
}

function names(seeds: readonly Address[], port: number): boolean {
  return seeds.some((address) => splitAddress(address).port === port);
}

function seedFields(event: SeedEvent): object {
  const { type: _type, ...fields } = event;
  if (!("report" in fields)) return fields;
  const { report, ...rest } = fields;
  const peer = report.lacksPort ? splitAddress(report.dead).ip : report.dead;
  return { peer, reporter: report.reporterIp, timestamp: report.timestamp, ...rest };
}
