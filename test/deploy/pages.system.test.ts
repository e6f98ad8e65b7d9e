/** The pages for operators: they have all alerts, and the messages that programs print. */
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { expect, test } from "vitest";
import { createSecret } from "../../src/peer/net/security/secret.ts";
import { Workshop } from "../operate/cli/running.ts";

const workshop = new Workshop();

const folder = "docs/operate";

test("every alert is explained", () => {
  const alerts = readFileSync("deploy/prometheus-rules.yaml", "utf8").matchAll(/alert: (\w+)/g);
  const page = readFileSync(join(folder, "monitoring.md"), "utf8");
  const firstCells = page.match(/^\|[^|]+/gm)!.join();
  expect([...alerts].filter(([, alert]) => !firstCells.includes(`\`${alert}\``))).toEqual([]);
});

test("the runbook quotes what programs print when they are alone, refused, or want a port that is taken", async () => {
  const withoutAddresses = (text: string) => text.replaceAll(/127\.0\.0\.1:\d+/g, "<address>");
  const runbook = withoutAddresses(readFileSync(join(folder, "troubleshooting.md"), "utf8"));
  const seed = await workshop.listening(["seed", "--port", "0"]);
  const keeper = workshop.run(["seed", "--port", "0"], "", { HEARSAY_SECRET: createSecret() });
  const portOf = () => /listening on port (\d+)/.exec(keeper.stdout())?.[1];
  await expect.poll(portOf).toBeDefined();
  const closed = `127.0.0.1:${portOf()}`;
  const failures: (readonly [args: string[], env: NodeJS.ProcessEnv, code: number])[] = [
    [["seed", "--port", String(seed.port)], {}, 3],
    [["peer", "--seed", closed], {}, 9],
    [["peer", "--seed", closed], { HEARSAY_SECRET: createSecret() }, 9],
    [["publish", "news", "x", "--seed", "127.0.0.1:9", "--timeout", "1s"], {}, 7],
  ];
  for (const [args, env, code] of failures) {
    const one = workshop.run(args, "", env);
    expect([args, await one.exit()]).toEqual([args, code]);
    const error = one
      .stderr()
      .split("\n")
      .find((line) => line.startsWith("error: "));
    expect(runbook).toContain(`\n${withoutAddresses(error!)}\n`);
  }
});
