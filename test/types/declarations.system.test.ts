import { cp, mkdir, mkdtemp, symlink, writeFile } from "node:fs/promises";
import { join, resolve } from "node:path";
import { beforeAll, describe, expect, test } from "vitest";
import { tempFolder } from "../support/cleanup.ts";
import { compilerErrors } from "../support/compiler.ts";

/** Programs of users. What must not compile shows that the types are there, and are no `any`. */
const programs = {
  hearsay: `
    import { createPeer, createSeed, createTestNetwork } from "hearsay";
    export async function program() {
      await using seed = await createSeed();
      await using peer = await createPeer({ seeds: [seed.address], signal: new AbortController().signal });
      await using news = peer.subscribe("news");
      for await (const message of news) message.text().toUpperCase();
      await using network = await createTestNetwork({ peers: 3 });
      // @ts-expect-error
      network.now.toUpperCase();
      // @ts-expect-error
      peer.address = 1;
    }`,
  "hearsay/admin": `
    import { createPeer } from "hearsay";
    import { createAdmin, serveAdmin } from "hearsay/admin";
    export async function program() {
      await using peer = await createPeer<{ orders: { id: number } }>({ logger: console });
      await using server = await serveAdmin(peer, { port: 9090 });
      const response: Response = await createAdmin(peer, { auth: "application" }).fetch(new Request(server.url));
      // @ts-expect-error
      createAdmin(peer, { auth: "none" });
      return response;
    }`,
  "hearsay/queue": `
    import type { Queue } from "hearsay/queue";
    declare const mail: Queue<{ to: string }>;
    export const find = (id: string) => mail.get(id);
    export const headers = async () => (await mail.get("1"))?.headers;
    export const next = () => new Promise((resolve) => mail.work(resolve));
    export const { add, work } = mail;
    // @ts-expect-error
    mail.addJson({ from: "ann" });`,
  "hearsay/sim": `
    import { at, crash, runScenario, scenario, these } from "hearsay/sim";
    const report = runScenario(scenario({ peers: 3, steps: [at(1_000, crash(these(2)))] }));
    report.violations.map(({ promise, message }) => [promise, message.toUpperCase()]);
    // @ts-expect-error
    scenario({ peers: "three" });`,
};

/** What goes with `strict`. */
interface Options {
  readonly lib?: readonly string[];
  readonly types?: readonly string[];
  readonly module?: string;
  readonly moduleResolution?: string;
}

let folder: string;
beforeAll(async () => {
  folder = tempFolder();
  // As it is installed, and far from this project's own packages. Only what is asked for has the types of Node.js.
  const installed = join(folder, "node_modules/hearsay");
  await cp("lib", join(installed, "lib"), { recursive: true, filter: (path) => !/(?<!\.d)\.[a-z]+$/.test(path) });
  await cp("package.json", join(installed, "package.json"));
  await mkdir(join(folder, "node_modules/@types"));
  await symlink(resolve("node_modules/@types/node"), join(folder, "node_modules/@types/node"));
});

/** The compiler's errors for users' programs, in files with this extension. Empty if there are none. */
async function complaints(
  names: readonly (keyof typeof programs)[],
  options: Options,
  ending = ".ts",
): Promise<string> {
  const own = await mkdtemp(join(folder, "user-"));
  const modules = { module: "nodenext", moduleResolution: "nodenext" };
  // The compiler's own libraries need no check: that is most of the time it takes.
  const compilerOptions = {
    strict: true,
    ...modules,
    noEmit: true,
    declaration: true,
    skipDefaultLibCheck: true,
    ...options,
  };
  const files = names.map((name) => `${name.replace("/", "-")}${ending}`);
  await writeFile(join(own, "package.json"), '{ "type": "module" }');
  await writeFile(join(own, "tsconfig.json"), JSON.stringify({ compilerOptions, files }));
  for (const [at, file] of files.entries()) await writeFile(join(own, file), programs[names[at]!]);
  return compilerErrors(["-p", own]);
}

describe("a user's program, checked by the compiler", () => {
  // One at a time: what one entry brings along must not help the other.
  test.each(["hearsay", "hearsay/admin", "hearsay/queue", "hearsay/sim"] as const)(
    "that imports %s needs no types of Node.js, and no setting",
    async (name) => {
      expect(await complaints([name], {})).toBe("");
    },
  );

  // TypeScript lets CommonJS load modules with `nodenext`, and not with `node16`.
  test.each(["nodenext", "node16"])("may be CommonJS, with %s", async (module) => {
    const options = { module, moduleResolution: module };
    expect(await complaints(["hearsay", "hearsay/sim"], options, ".cts")).toBe("");
  });

  test("may be CommonJS, and import only hearsay/queue", async () => {
    expect(await complaints(["hearsay/queue"], {}, ".cts")).toBe("");
  });

  test("is refused if its library is too old for the declarations", async () => {
    expect(await complaints(["hearsay"], { lib: ["es5"] })).toMatch(/error TS\d+/);
  });

  test("may go through a bundler", async () => {
    const options = { module: "preserve", moduleResolution: "bundler" };
    expect(await complaints(["hearsay", "hearsay/sim"], options)).toBe("");
  });

  test("compiles with Node.js types and without DOM types", async () => {
    expect(await complaints(["hearsay", "hearsay/sim"], { lib: ["es2023"], types: ["node"] })).toBe("");
  });
});
