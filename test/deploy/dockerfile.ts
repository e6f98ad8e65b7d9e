/**
 * Runs the steps of a Dockerfile without Docker. Each stage is a layer over this machine's own root, which stands in
 * for the base image. So paths, users and the read-only file system are real; the base image is not. Needs Linux and
 * root.
 */

/** One instruction, such as `RUN`, with its arguments. */
interface Instruction {
  readonly word: string;
  readonly rest: string;
}

/** A file or folder of this machine in the container. */
export interface Mount {
  readonly source: string;
  readonly target: string;
  /** Like a new named volume of Docker, it takes the owner and the mode of the target in the image, if that exists. */
  readonly isNewVolume?: boolean;
}

/** What the script of {@link scriptOf} is to do. */
export interface Steps {
  /** The folder that `COPY` takes from. */
  readonly context: string;
  /**
   * For each stage, prebuilt files or folders that are copied to its working directory in place of running its `RUN`s.
   */
  readonly ready: Readonly<Record<string, string>>;
  /** A file of this machine, and where the program finds it. */
  readonly secret?: readonly [file: string, path: string];
  readonly mounts?: readonly Mount[];
  /** Variables in addition to those of the image. */
  readonly environment?: Readonly<Record<string, string>>;
  /** Replaces the image's `ENTRYPOINT`. */
  readonly entrypoint?: readonly string[] | undefined;
  /** The arguments after the image's name in `docker run`. */
  readonly command: readonly string[];
}

const prelude = `
set -euo pipefail
# The npm that runs the tests exports this setting of our .npmrc, but Docker passes no variables to a build.
unset npm_config_include
layers=$(mktemp -d)
mount -t tmpfs tmpfs "$layers"
stage() {
  root="$layers/$1"
  mkdir "$root" "$root.upper" "$root.work"
  mount -t overlay overlay -o "lowerdir=/,upperdir=$root.upper,workdir=$root.work" "$root"
  mount --rbind /dev "$root/dev"
  mount -t proc proc "$root/proc"
  folder=/
}
work() { folder=$1; mkdir -p "$root$folder"; }
# As in Docker, a folder's content is copied, and a target that ends in a slash is created.
copy() {
  local from=$1 to=$2
  case $to in /*) to="$root$to" ;; *) to="$root$folder/$to" ;; esac
  case $to in */) mkdir -p "$to" ;; esac
  if [ -d "$from" ]; then mkdir -p "$to"; cp -a "$from/." "$to/"; else cp -a "$from" "$to"; fi
}
attach() {
  if [ "$3" = true ] && [ -d "$root$2" ]; then chown --reference="$root$2" "$1"; chmod --reference="$root$2" "$1"; fi
  if [ -d "$1" ]; then mkdir -p "$root$2"; fi
  mount --bind "$1" "$root$2"
}
run() { chroot "$root" /bin/sh -c "cd '$folder' && $1" >&2; }
`;

/** A shell script for `unshare --mount`: builds the image, and then executes its program. */
export function scriptOf(dockerfile: string, steps: Steps): string {
  const { context, ready, secret, mounts = [], entrypoint, command } = steps;
  const lines: string[] = [prelude];
  const environment = ["PATH=/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin"];
  let stage = "";
  let user = "0";
  let entry: readonly string[] = [];
  for (const { word, rest } of instructionsOf(dockerfile)) {
    if (word === "FROM") {
      stage = / AS (\S+)$/i.exec(rest)?.[1] ?? "last";
      lines.push(`stage ${stage}`);
    } else if (word === "WORKDIR") lines.push(`work ${rest}`);
    else if (word === "COPY") lines.push(...copies(rest, context));
    else if (word === "RUN" && ready[stage] === undefined) lines.push(`run ${quoted(rest)}`);
    else if (word === "ENV") environment.push(rest);
    else if (word === "USER") user = rest;
    else if (word === "ENTRYPOINT") entry = JSON.parse(rest) as string[];
    else if (word !== "RUN" && word !== "CMD") throw new Error(`this test does not know ${word}`);
    const made = ready[stage];
    if (word === "WORKDIR" && made !== undefined) lines.push(`cp -a ${quoted(made)} "$root$folder/"`);
  }
  if (secret !== undefined) lines.push(`install -D -m 0444 ${quoted(secret[0])} "$root${secret[1]}"`);
  for (const { source, target, isNewVolume = false } of mounts) {
    lines.push(`attach ${quoted(source)} ${quoted(target)} ${isNewVolume}`);
  }
  lines.push('mount -o remount,ro "$root"');
  for (const [name, value] of Object.entries(steps.environment ?? {})) environment.push(`${name}=${value}`);
  const program = [...environment, ...(entrypoint ?? entry), ...command].map(quoted).join(" ");
  // A change of user would clear the signal with which `unshare --kill-child` ends the program.
  const as = `setpriv --reuid=${user} --regid=${user} --clear-groups --inh-caps=-all --pdeathsig=keep`;
  lines.push(`exec chroot "$root" ${as} env -i ${program}`);
  return lines.join("\n");
}

function instructionsOf(dockerfile: string): Instruction[] {
  const lines = dockerfile.replace(/^\s*#.*\n/gm, "").replace(/\\\n/g, " ");
  return [...lines.matchAll(/^([A-Z]+) +(.+)$/gm)].map(([, word, rest]) => ({ word: word!, rest: rest!.trim() }));
}

function copies(rest: string, context: string): string[] {
  const [, stage, paths] = /^(?:--from=(\S+) )?(.*)$/.exec(rest)!;
  const sources = paths!.split(/ +/);
  const target = sources.pop()!;
  const from = (path: string) => (stage === undefined ? quoted(`${context}/${path}`) : `"$layers/${stage}${path}"`);
  return sources.map((path) => `copy ${from(path)} ${quoted(target)}`);
}

function quoted(text: string): string {
  return `'${text.replaceAll("'", `'\\''`)}'`;
}
