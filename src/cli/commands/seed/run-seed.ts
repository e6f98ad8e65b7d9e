/** `hearsay seed`: runs a seed until it is stopped. */

import { type Address, splitAddress } from "../../../core/model/address.js";
import { isConfined } from "../../../net/security/exposure.js";
import { Seed, sharedLogName } from "../../../runtime/create-seed.js";
import { listenPlace } from "../../../runtime/environment.js";
import { given } from "../../../runtime/option-checks.js";
import type { SeedEvent } from "../../../seed/seed-core.js";
import { readSeedsFile } from "../../../storage/seeds-file.js";
import { exitFine } from "../../exit-codes.js";
import { endpointPlace, type HttpOptions, openEndpoint, tellEndpoint } from "../../options/http-options.js";
import { type SecretOptions, secretOf, tellSecurity, warnOfOpenPort } from "../../options/security.js";
import { type Departure, takeTerminal } from "../../terminal/departure.js";
import { printedLog } from "../../terminal/log-print.js";
import type { Output, OutputOptions } from "../../terminal/output.js";
import { askPort, logFolder, StandardInput } from "../../terminal/standard-input.js";

/** The options of `hearsay seed`. */
export interface SeedCommandOptions extends OutputOptions, HttpOptions, SecretOptions {
  /** Default: asked on standard input. */
  readonly port?: number;
  /** Default: all interfaces, or loopback if the port is given without a secret and without `insecure`. */
  readonly host?: string;
  /** Default: `hearsay`. */
  readonly network?: string;
  /** List of seeds. It is only checked: the seed warns if it is not in the list. */
  readonly config?: string;
  /** See {@link logFolder}. */
  readonly logDir?: string;
}

/** Runs a seed until it is stopped. Resolves with the exit code. */
export async function runSeed(options: SeedCommandOptions): Promise<number> {
  const { output, departure } = takeTerminal(options, "server");
  const httpPlace = await endpointPlace(options);
  const listed = options.config === undefined ? undefined : await readSeedsFile(options.config);
  const place = listenPlace(options);
  const port = place.port ?? (await askedPort(output, departure));
  if (port === undefined) return exitFine;
  // Without a port, the seed starts like the original program: it asks for the port, and is open to everybody.
  const isOriginals = place.port === undefined && isConfined(secretOf(options));
  const log = printedLog(output, seedFields, "stdout");
  let told: (event: SeedEvent) => void = () => {};
  const seed = await Seed.start({
    port,
    host: place.host,
    ...given({ network: options.network }),
    logDir: logFolder({ ...options, port: place.port }),
    logName: place.port === undefined ? sharedLogName : undefined,
    ...secretOf(options),
    ...(isOriginals ? { insecure: true } : {}),
    ...log,
    onEvent(event, level) {
      log.onEvent(event, level);
      told(event);
    },
  });
  output.log(`Seed is listening on port ${seed.port}`);
  output.event("listening", { port: seed.port });
  if (isOriginals) warnOfOpenPort(output, seed.port, place.host);
  else tellSecurity(output, options, place.host, seed.secrets);
  if (listed !== undefined && !names(listed, seed.port)) {
    output.warning(
      `${options.config} names no seed with port ${seed.port}: peers that read this file will not find this seed`,
    );
  }
  const endpoint = await openEndpoint(httpPlace, output, async () => {
    const { SeedSubject } = await import("../../../http/seed-subject.js");
    const subject = new SeedSubject(seed);
    told = (event) => subject.event(event);
    return subject;
  });
  tellEndpoint(endpoint, output);
  await departure.requested;
  await endpoint?.close();
  await seed.close();
  output.event("left");
  return exitFine;
}

async function askedPort(output: Output, departure: Departure): Promise<number | undefined> {
  const input = new StandardInput();
  const port = await Promise.race([askPort(input, "seed", output), departure.requested]);
  input.close();
  return port ?? undefined;
}

function names(seeds: readonly Address[], port: number): boolean {
  return seeds.some((address) => splitAddress(address).port === port);
}

function seedFields(event: SeedEvent): object {
  const { type: _type, ...fields } = event;
  if (!("report" in fields)) return fields;
  const { report, ...rest } = fields;
  return { peer: report.dead, reporter: report.reporterIp, timestamp: report.timestamp, ...rest };
}
