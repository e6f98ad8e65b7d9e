/** Packs and installs what is built already. */
import { execFile } from "node:child_process";
import { cp, mkdtemp, rm, writeFile } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { promisify } from "node:util";
import manifest from "../../package.json" with { type: "json" };

/** What `npm pack --json` says of a tarball. */
export interface Packed {
  readonly filename: string;
  readonly unpackedSize: number;
  readonly files: readonly { readonly path: string }[];
}

/**
 * Runs `npm pack` with these flags, in a copy that has no sources. Its build does nothing, because npm 10 runs `prepare`
 * despite `--ignore-scripts`.
 */
export async function pack(...flags: string[]): Promise<Packed> {
  const copy = await mkdtemp(join(tmpdir(), "hearsay-pack-"));
  try {
    const paths = ["README.md", "LICENSE", ...manifest.files.filter((path) => !path.startsWith("!"))];
    for (const path of paths) await cp(path, join(copy, path), { recursive: true });
    const scripts = { ...manifest.scripts, "build:changed": "exit 0" };
    await writeFile(join(copy, "package.json"), JSON.stringify({ ...manifest, scripts }));
    const { stdout } = await promisify(execFile)("npm", ["pack", "--json", "--ignore-scripts", ...flags], {
      cwd: copy,
    });
    // npm 12 prints an object by the package's name, and earlier versions an array.
    return Object.values<Packed>(JSON.parse(stdout))[0]!;
  } finally {
    await rm(copy, { recursive: true });
  }
}

/** Makes a folder a project, and installs the packed package in it, offline. The tarball stays there. */
export async function installPacked(project: string): Promise<Packed> {
  const packed = await pack("--pack-destination", project);
  await writeFile(join(project, "package.json"), "{}");
  const flags = ["--offline", "--no-audit", "--no-fund"];
  await promisify(execFile)("npm", ["install", ...flags, `./${packed.filename}`], { cwd: project });
  return packed;
}
