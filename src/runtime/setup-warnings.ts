/** Warnings about a setup that starts, but probably does not do what was meant. */
import { isAbsolute } from "node:path";
import { HearsayError } from "../peer/api/errors.ts";
import { warnOnce } from "../peer/net/platform/process-warning.ts";
import { mayListVariables, readVariable } from "../peer/net/platform/read-variable.ts";
import { hasCredentials } from "../peer/net/security/options.ts";
import type { SecurityOptions } from "../peer/net/security/security-options.ts";
import { printable } from "../peer/observe/format.ts";
import type { Logger } from "../peer/observe/logger.ts";
import { logWarning } from "../peer/observe/peer-logger.ts";
import { hasOtherGitIgnore } from "../peer/storage/data-directory/git-ignore.ts";
import { realPathOf } from "../peer/storage/real-path.ts";
import { closestVariable, isMistyped, unknownVariables, variablePrefix } from "./variable-names.ts";

/** The options as the application has passed them. They have not been checked yet. */
interface GivenOptions {
  readonly dataDir?: string | undefined;
  readonly logger?: Logger | undefined;
}

/**
 * The warnings that each logger has received. They are not repeated when a process starts many peers with one logger.
 */
const logged = new WeakMap<Logger, Set<string>>();

/** Gives a message once to the logger, or prints it as a process warning if there is none. */
export function warn(message: string, logger: Logger | undefined): void {
  if (typeof logger?.warn !== "function") warnOnce(printable(message));
  else if (!logged.get(logger)?.has(message)) {
    logged.getOrInsertComputed(logger, () => new Set<string>()).add(message);
    logWarning(logger, message);
  }
}

/**
 * Warns if a new data directory was given as a relative path, or has a `.gitignore` that may not exclude its secret.
 */
export function warnOfNewDirectory(path: string, { dataDir = path, logger }: GivenOptions): void {
  if (!isAbsolute(dataDir)) {
    warn(
      `created the data directory ${path} from the relative path ${JSON.stringify(dataDir)}. In production, use an absolute path that no build or deployment replaces`,
      logger,
    );
  }
  if (hasOtherGitIgnore(path)) {
    warn(
      `the data directory ${path} already has a .gitignore, which was left as it is: add secret, hearsay.json, processes, holder and the *.queue and *.keys files to it, or use a directory of its own`,
      logger,
    );
  }
}

/**
 * Warns if `dataDir` overrides `HEARSAY_DATA_DIR`. A deployment names its volume in that variable, and jobs that are
 * stored elsewhere are lost with the container.
 */
export function warnOfOverriddenDirectory({ dataDir, logger }: GivenOptions): void {
  if (typeof dataDir !== "string" || dataDir === "") return;
  const variable = readVariable("HEARSAY_DATA_DIR")?.trim();
  if (!variable) return;
  const [used, ignored] = [realPathOf(dataDir), realPathOf(variable)];
  if (used === ignored) return;
  warn(
    `the option dataDir overrides HEARSAY_DATA_DIR, so jobs are stored in ${used}, and not in ${ignored}: remove the option, or unset the variable`,
    logger,
  );
}

/**
 * Reports the variables that resemble one of ours. Their values are never printed, because one may be a secret.
 *
 * Most only cause a warning, because applications and platforms have variables with our prefix too.
 *
 * @throws HearsayError `bad-option` if a typing error would leave the process without its data directory or credentials
 */
export function checkVariableNames(options: SecurityOptions, logger?: Logger): void {
  if (!mayListVariables()) return;
  for (const name of unknownVariables()) {
    const meant = closestVariable(name);
    if (meant === undefined || isOfApplication(name, meant, options)) continue;
    const fault = `Hearsay does not read the variable ${name}: use ${meant}`;
    if (replacesVitalSetting(name, meant, options))
      throw new HearsayError("bad-option", printable(`${fault}, or rename it if it means something else`));
    warn(`${fault}, if that is what you mean`, logger);
  }
}

/** Whether a variable is meant to name the data directory or credentials, and nothing else does. */
function replacesVitalSetting(name: string, meant: string, options: SecurityOptions): boolean {
  // The option `dataDir` does not count, because programs often pass it only as a fallback for the variable.
  if (meant === "HEARSAY_DATA_DIR") return !readVariable(meant);
  // A longer name, such as `HEARSAY_SECRET_ARN`, may say where an application fetches its secret when it needs one.
  return /^HEARSAY_(?:SECRET|TLS)/.test(meant) && isMistyped(name, meant) && !hasCredentials(options);
}

/**
 * Whether a variable seems to belong to the application. An application may have its own variables with our prefix,
 * such as `HEARSAY_SECRET_ARN`, and derive a setting from them.
 */
function isOfApplication(name: string, meant: string, options: object): boolean {
  const setting = meant.slice(variablePrefix.length).replace(/_FILE$|(?<=^TLS)_.*/, "");
  const option: unknown = Reflect.get(
    options,
    setting.toLowerCase().replace(/_(.)/g, (_all, letter: string) => letter.toUpperCase()),
  );
  if ((Array.isArray(option) ? option.join() : option) === process.env[name]) return true;
  if (isMistyped(name, meant)) return false;
  // Programs often pass `dataDir` only as a fallback for the variable, so that option does not suppress the warning.
  return (
    Boolean(process.env[meant] || process.env[`${meant}_FILE`]) || (option !== undefined && setting !== "DATA_DIR")
  );
}
