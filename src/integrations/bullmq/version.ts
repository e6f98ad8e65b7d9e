/** Backends exist from BullMQ 6 on. An older version would connect to Redis, or fail with an error that gives no hint. */
import { HearsayError } from "../../peer/api/errors.ts";
import { applicationCopy, loadedVersions } from "./installed.ts";

const majorMin = 6;

/** Without an override, npm keeps another copy for each package that asks for a different version. */
export const overrideAdvice = 'add "overrides": { "bullmq": "$bullmq" } to package.json, and install again';

/** Whether a version of BullMQ has no backends. */
export function isTooOld(version: string | undefined): boolean {
  return version !== undefined && Number.parseInt(version, 10) < majorMin;
}

/**
 * The error for a BullMQ that is too old. It names `version` if that is too old, or else an old copy that is loaded.
 */
export function versionError(entryPoint: string, version: string | undefined): HearsayError {
  const found = [version, ...loadedVersions()].find(isTooOld);
  return new HearsayError(
    "bad-option",
    `${entryPoint} needs BullMQ ${majorMin} or newer, but found ${found === undefined ? "an older version" : `version ${found}`}: ` +
      `run npm install bullmq@${majorMin}. If another package depends on the older one, also ${overrideAdvice}`,
  );
}

/**
 * Rejects a BullMQ that is too old. An old copy may belong to another package, while the application has a newer one.
 * So this throws only if all loaded copies are too old, and the application's own copy is too.
 *
 * @throws HearsayError `bad-option`
 */
export function checkVersion(entryPoint: string): void {
  const loaded = loadedVersions();
  if (loaded.length === 0 || !loaded.every(isTooOld)) return;
  const version = applicationCopy()?.version;
  if (isTooOld(version)) throw versionError(entryPoint, version);
}
