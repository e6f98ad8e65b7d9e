/** Programs that run in a folder where they may write nothing, as in a container or as a service of another user. */
import { chmodSync } from "node:fs";
import { expect, test } from "vitest";
import { until, Workshop } from "../operate/cli/running.ts";

/** Root can write anywhere, so it runs the commands as the user `nobody`. */
const nobody = 65_534;
const workshop = new Workshop(process.getuid?.() === 0 ? nobody : undefined);
chmodSync(workshop.folder, 0o555);

test.skipIf(process.platform === "win32")(
  "a log that can't be written is a warning, and the program runs",
  async () => {
    const seed = await workshop.listening(["seed", "--host", "127.0.0.1"], "0\n");
    expect(seed.stderr()).toMatch(
      /^warning: cannot write the log seedlog\.txt: not allowed; going on without it, next try in 5 s\n$/,
    );
    const peer = await workshop.listening(["peer", "--seed", `127.0.0.1:${seed.port}`, "--log-dir", "logs"]);
    expect(peer.stderr()).toContain(`warning: cannot write the log logs/peerlog_${peer.port}.txt: not allowed; `);
    await until(() => seed.stdout().includes(`Received Connection -- 127.0.0.1:${peer.port}`), "it registers", seed);
    for (const program of [peer, seed]) {
      program.child.kill("SIGTERM");
      expect(await program.exit()).toBe(0);
    }
  },
);
