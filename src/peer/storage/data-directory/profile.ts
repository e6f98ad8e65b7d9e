/**
 * Records when a data directory was created, and which services use it.
 *
 * Several processes may record at once, so each fact is a file of its own, which needs no lock. The folder has its own
 * `.gitignore`, because that of an existing directory is never changed. No name has an extension that nodemon watches.
 */
import { createHash } from "node:crypto";
import { readdirSync, readFileSync, statSync, utimesSync } from "node:fs";
import { rename } from "node:fs/promises";
import { join } from "node:path";
import { type DirectoryProfile, isSameProfile } from "../../api/data-directory.ts";
import { isServiceName, servicesMax, withService } from "../../api/service.ts";
import { createFolder, writeWhole } from "../whole-file.ts";
import { createOnce, layoutOf, mustOwn, removeIfPossible } from "./layout.ts";

const createdFile = "created";
const serviceFile = /^service-[0-9a-f]{16}$/;

/** Reads a directory's profile, and changes nothing. What is missing or damaged counts as not recorded. */
export function readProfile(directory: string): DirectoryProfile {
  const services = recordedServices(directory).map(({ name }) => name);
  return {
    createdAt: recordedCreation(directory) ?? oldestEvidence(directory),
    services: services.slice(0, servicesMax),
  };
}

/** One process's view of its directory's profile. */
export class ProfileKeeper {
  /** Includes this process's service even while the disk refuses to record it. */
  profile: DirectoryProfile;
  readonly #directory: string;
  readonly #service: string | undefined;
  readonly #records: boolean;
  #hasRecorded = false;

  /** @param records - false for a process that only looks */
  constructor(directory: string, service: string | undefined, records: boolean) {
    this.#directory = directory;
    this.#service = records ? service : undefined;
    this.#records = records;
    const { createdAt, services } = readProfile(directory);
    this.profile = { createdAt, services: withService(services, this.#service) };
  }

  /**
   * Records what the directory lacks, as at the start and after a deletion, and reads what other processes have added.
   * `profile` stays the same object unless its content has changed.
   *
   * @throws the errors of Node.js as a rejection
   */
  async refresh(): Promise<void> {
    const directory = this.#directory;
    if (this.#records && (!this.#hasRecorded || recordedCreation(directory) === undefined)) await this.#record();
    const read = readProfile(directory);
    if (isSameProfile(read, this.profile)) return;
    this.profile = read;
    // The oldest name is the next to be dropped, and that should not be the name of a process that still runs.
    if (this.#service !== undefined && read.services.includes(this.#service)) this.#touch(this.#service);
  }

  async #record(): Promise<void> {
    const directory = this.#directory;
    const folder = layoutOf(directory).profile;
    this.#hasRecorded = false;
    mustOwn(folder, folder, false);
    await createFolder(folder, 0o700);
    await createOnce(join(folder, ".gitignore"), "*\n");
    const recorded = recordedServices(directory).map(({ name }) => name);
    for (const name of [...this.profile.services].reverse()) {
      if (!recorded.includes(name)) await replace(this.#pathOf(name), name);
    }
    if (this.#service !== undefined) this.#touch(this.#service);
    for (const { path } of recordedServices(directory).slice(servicesMax)) removeIfPossible(path);
    const [path, content] = [join(folder, createdFile), `${this.profile.createdAt}\n`];
    await createOnce(path, content);
    if (recordedCreation(directory) === undefined) await replace(path, content);
    this.#hasRecorded = true;
  }

  /** Makes a name the latest, even if the clock was set back, or the file system counts whole seconds. */
  #touch(service: string): void {
    const [latest] = recordedServices(this.#directory).filter(({ name }) => name !== service);
    const seconds = Math.max(Date.now(), (latest?.usedAt ?? 0) + 1_000) / 1_000;
    utimesSync(this.#pathOf(service), seconds, seconds);
  }

  #pathOf(service: string): string {
    const hash = createHash("sha256").update(service).digest("hex").slice(0, 16);
    return join(layoutOf(this.#directory).profile, `service-${hash}`);
  }
}

function replace(path: string, content: string): Promise<void> {
  return writeWhole(path, content, (draft) => rename(draft, path));
}

function recordedCreation(directory: string): number | undefined {
  const text = ifReadable(() => readFileSync(join(layoutOf(directory).profile, createdFile), "utf8")) ?? "";
  return /^\d{1,15}\s*$/.test(text) ? Number(text) : undefined;
}

/** The recorded names, the latest first. */
function recordedServices(directory: string): { name: string; path: string; usedAt: number }[] {
  const folder = layoutOf(directory).profile;
  return (ifReadable(() => readdirSync(folder)) ?? [])
    .filter((file) => serviceFile.test(file))
    .flatMap((file) => {
      const path = join(folder, file);
      return ifReadable(() => ({ name: readFileSync(path, "utf8"), path, usedAt: statSync(path).mtimeMs })) ?? [];
    })
    .filter(({ name }) => isServiceName(name))
    .sort((one, other) => other.usedAt - one.usedAt);
}

/**
 * The age of a directory without a record: that of its manifest, which is written once, or of an older file of a queue
 * or store. The folder's own age says nothing, because an empty folder may be part of a container's image.
 */
function oldestEvidence(directory: string): number {
  const queues = (ifReadable(() => readdirSync(directory)) ?? []).filter((file) => /\.(?:queue|keys)$/.test(file));
  let oldest = Date.now();
  for (const path of [layoutOf(directory).manifest, ...queues.map((file) => join(directory, file))]) {
    const { birthtimeMs = 0, mtimeMs = 0 } = ifReadable(() => statSync(path)) ?? {};
    // A file system without birth times reports 0.
    for (const at of [birthtimeMs, mtimeMs]) if (at > 0) oldest = Math.min(oldest, Math.floor(at));
  }
  return oldest;
}

function ifReadable<Value>(read: () => Value): Value | undefined {
  try {
    return read();
  } catch {
    return undefined;
  }
}
