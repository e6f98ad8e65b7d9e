/**
 * Warns about copies of BullMQ that the registration has not reached, whose jobs would silently go to Redis.
 *
 * The default backend is a variable inside each copy, and a copy announces itself nowhere. So this looks for two kinds of
 * evidence: another package of BullMQ in the module cache, and BullMQ's source in a loaded file of the application.
 */
import { readFileSync, statSync } from "node:fs";
import { setTimeout } from "node:timers";
import { isFake } from "../../../peer/api/scheduling/is-fake.ts";
import { attempt, type LoadedCopy, loadedCopies, loadedFiles, mainScript } from "../installed.ts";
import { isTooOld, overrideAdvice } from "../version.ts";

/** Frameworks load a route at its first request, so the checks go on, at doubling intervals. */
const firstCheckMs = 1_000;
const checkIntervalMaxMs = 60_000;

/**
 * Matches error messages of BullMQ's base class, which survive minification. The brackets keep the pattern from
 * matching itself in a bundle that contains this file.
 */
const signature = /Queue name must be provide[d].{0,200}Queue name cannot contai[n]/s;
/**
 * Smaller files are not searched, which skips an application's ordinary modules. Even a minified `Queue` is larger than
 * this.
 */
const bundleMinBytes = 30_000;

/** A global symbol, because the `--import` flag and a bundle may each load their own copy of this file. */
const instanceKey = Symbol.for("hearsay.bullmq.missed-copies");

class MissedCopies {
  /** The `setDefaultBackendFactory` of each registered copy. */
  readonly #registered = new WeakSet<object>();
  /** The files and packages that need no further look. */
  readonly #settled = new Set<string>();
  /**
   * False once a bundled copy has been registered. There is no way to tell which file that copy is in, so a bundle that
   * contains BullMQ may then be the registered one.
   */
  #searchesBundles = true;

  constructor() {
    // Jest has a module cache of its own, and a timer would keep each test file's sandbox in memory.
    if (isFake(setTimeout) || Symbol.for("jest-native-promise") in globalThis) return;
    this.#checkAfter(firstCheckMs);
    process.once("exit", () => this.#check());
  }

  noteRegistered(setDefault: object): void {
    if (this.#registered.has(setDefault)) return;
    this.#registered.add(setDefault);
    this.#searchesBundles &&= loadedCopies().some(({ exports }) => exports?.setDefaultBackendFactory === setDefault);
  }

  #checkAfter(delayMs: number): void {
    setTimeout(() => {
      this.#check();
      this.#checkAfter(Math.min(2 * delayMs, checkIntervalMaxMs));
    }, delayMs).unref();
  }

  #check(): void {
    for (const copy of loadedCopies()) if (this.#isMissed(copy) && this.#isNew(copy.folder)) warnOfPackage(copy);
    if (!this.#searchesBundles) return;
    const files = [mainScript() ?? [], loadedFiles()].flat();
    const bundle = files.find((file) => !/[/\\]node_modules[/\\]/.test(file) && this.#isNew(file) && hasBullmq(file));
    if (bundle === undefined) return;
    this.#searchesBundles = false;
    warn(
      `${bundle} has its own copy of BullMQ, whose jobs still go to Redis. Call registerBackend({ setDefaultBackendFactory }) ` +
        "of hearsay/bullmq/register in the bundled code, or keep bullmq out of the bundle (in Next.js, with serverExternalPackages)",
    );
  }

  /** Whether the registration has missed a copy. One whose default the application has set itself does not count. */
  #isMissed({ version, exports = {} }: LoadedCopy): boolean {
    const { setDefaultBackendFactory, getDefaultBackendFactory, createRedisBackend } = exports;
    if (setDefaultBackendFactory === undefined) return isTooOld(version);
    return !this.#registered.has(setDefaultBackendFactory) && getDefaultBackendFactory?.() === createRedisBackend;
  }

  #isNew(path: string): boolean {
    if (this.#settled.has(path)) return false;
    this.#settled.add(path);
    return true;
  }
}

/** Records a registered copy by its `setDefaultBackendFactory`. The first call starts the search for other copies. */
export function noteRegistered(setDefault: object): void {
  if (!(instanceKey in globalThis)) Object.defineProperty(globalThis, instanceKey, { value: new MissedCopies() });
  (Reflect.get(globalThis, instanceKey) as MissedCopies).noteRegistered(setDefault);
}

function hasBullmq(file: string): boolean {
  if (/\.(?:json|node)$/.test(file)) return false;
  return attempt(() => statSync(file).size >= bundleMinBytes && signature.test(readFileSync(file, "latin1"))) === true;
}

function warnOfPackage({ version, folder }: LoadedCopy): void {
  warn(
    `this process has loaded another copy of BullMQ, version ${version} in ${folder}, whose jobs still go to Redis. ` +
      `To keep only your own copy, ${overrideAdvice}`,
  );
}

/**
 * Emits a warning synchronously. `process.emitWarning` waits for the next tick, which an exiting script never reaches.
 */
function warn(message: string): void {
  process.emit("warning", Object.assign(new Error(message), { name: "HearsayWarning", code: "HEARSAY_BULLMQ_COPY" }));
}
