/** The container image, built with every step of the Dockerfile. */
import { execFileSync, spawn } from "node:child_process";
import { once } from "node:events";
import { cpSync, mkdirSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { beforeAll, describe, expect, test } from "vitest";
import { createSecret } from "../../src/peer/net/security/secret.ts";
import { hasNoMachines } from "../environments/programs.ts";
import { killedAtEnd, tempFolder } from "../support/cleanup.ts";
import { scriptOf } from "./dockerfile.ts";

const folder = tempFolder();
const context = join(folder, "context");

/** The names that .dockerignore lets through. It ignores all others. */
const [ignored, ...exceptions] = readFileSync(".dockerignore", "utf8")
  .split("\n")
  .filter((line) => line !== "" && !line.startsWith("#"));
const names = exceptions.map((line) => line.slice(1));

beforeAll(() => {
  mkdirSync(context);
  for (const name of names) cpSync(name, join(context, name), { recursive: true });
});

test("image layers contain only files from the repository", () => {
  expect(ignored).toBe("*");
  for (const name of names) expect(execFileSync("git", ["ls-files", name]).length, name).toBeGreaterThan(0);
});

describe.skipIf(hasNoMachines)("the image", () => {
  test("runs a seed as a non-root user, on a read-only file system", { timeout: 900_000 }, async () => {
    const secret = join(folder, "secret.txt");
    writeFileSync(secret, createSecret());
    const path = "/run/secrets/hearsay";
    const command = ["seed", "--port", "0", "--secret-file", path, "--http", "0"];
    const script = scriptOf(readFileSync("Dockerfile", "utf8"), {
      context,
      ready: {},
      secret: [secret, path],
      command,
    });
    const child = killedAtEnd(
      spawn("unshare", ["--mount", "bash", "-c", script], { stdio: ["ignore", "pipe", "pipe"] }),
    );
    const ended = once(child, "close");
    let said = "";
    const endpoint = new Promise<string>((resolve, reject) => {
      for (const stream of [child.stdout, child.stderr]) {
        stream.setEncoding("utf8").on("data", (text: string) => {
          said += text;
          const [url] = /http:\/\/127\S+/.exec(said) ?? [];
          if (url !== undefined) resolve(url);
        });
      }
      void ended.then(() => reject(new Error(said)));
    });
    expect((await fetch(new URL("readyz", await endpoint))).status).toBe(200);
    const of = (file: string) => readFileSync(`/proc/${child.pid}/${file}`, "utf8");
    expect(of("status")).toMatch(/^Uid:\t1000\t1000\t/m);
    expect(of("mountinfo")).toMatch(/ \/ \/ ro,/);
    child.kill("SIGTERM");
    expect(await ended).toEqual([0, null]);
  });
});
