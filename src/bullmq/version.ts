/** Backends exist from BullMQ 6 on. An older version would connect to Redis, or fail with an error that gives no hint. */
import { HearsayError } from "../api/errors.js";
import { applicationCopy, loadedVersions } from "./installed.js";

const majorMin = 6;

/** Whether a version of BullMQ has no backends. */
export function isTooOld(version: string | undefined): boolean {
  return version !== undefined && Number.parseInt(version, 10) < majorMin;
}

/** The error for a BullMQ that has proved too old. `version` is the best guess at which one that is. */
export function versionError(entryPoint: string, version: string | undefined): HearsayError {
  const found = [version, ...loadedVersions()].find(isTooOld);
  return new HearsayError(
    "bad-option",
    `${entryPoint} needs BullMQ ${majorMin} or newer, but found ${found === undefined ? "an older version" : `version ${found}`}: ` +
      `run npm install bullmq@${majorMin}`,
  );
}

/**
 * An old copy may belong to another package, while the application has its own. So this throws only if the process has
 * loaded an old copy, and no sign of a newer one is there.
 *
 * @throws HearsayError `bad-option`
 */
export function checkVersion(entryPoint: string): void {
  const loaded = loadedVersions();
  if (loaded.length === 0 || !loaded.every(isTooOld)) return;
  const version = applicationCopy()?.version;
  if (isTooOld(version)) throw versionError(entryPoint, version);
}
