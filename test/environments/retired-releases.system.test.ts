/**
 * Peers of releases 0.2 and 0.3 are refused, and both sides say how to upgrade. Only CI requires them to be in the Git
 * history.
 */
import { pathToFileURL } from "node:url";
import { beforeAll, describe, expect, test } from "vitest";
import * as today from "../../src/index.js";
import { createSecret } from "../../src/net/security/secret.js";
import { buildRelease, hasRelease, releases, retiredReleases } from "../../tools/build/release.js";
import { closedAtEnd, tempFolder } from "../support/cleanup.js";
import { runToEnd } from "../support/exit-codes.js";
import { until } from "../support/patience.js";

const listen = { host: "127.0.0.1" };
const upgradePath = expect.stringContaining("stop all processes, and start the new release");

/** A logger, and the warnings that it has received. */
function warnings() {
  const lines: string[] = [];
  const ignore = () => {};
  const warn = (...parts: unknown[]) => void lines.push(JSON.stringify(parts));
  return { lines, logger: { debug: ignore, info: ignore, warn, error: warn } };
}

for (const release of retiredReleases) {
  describe.runIf(process.env.CI || hasRelease(release))(`release ${release.version}`, () => {
    let old: typeof today;

    beforeAll(async () => {
      old = await import(pathToFileURL(await buildRelease(release, tempFolder())).href);
    });

    describe.each([
      ["with a secret", { listen, secret: createSecret() }],
      ["without a secret", { listen }],
    ])("%s", (_how, options) => {
      test("an old peer cannot join through a current one, and both name the upgrade path", async () => {
        const { lines, logger } = warnings();
        const current = closedAtEnd(await today.createPeer({ ...options, logger }));
        const joining = old.createPeer({ ...options, peers: [current.address] }).then(closedAtEnd);
        await expect(joining).rejects.toMatchObject({ code: "wrong-network", message: upgradePath });
        expect(lines).toContainEqual(upgradePath);
        expect(current.peers()).toHaveLength(1);
      });

      test("an old peer cannot register with a current seed, and both name the upgrade path", async () => {
        const lines: string[] = [];
        const seed = closedAtEnd(await today.createSeed({ ...options, onWarning: (line) => lines.push(line) }));
        const joining = old.createPeer({ ...options, seeds: [seed.address] }).then(closedAtEnd);
        await expect(joining).rejects.toMatchObject({ code: "wrong-network", message: upgradePath });
        expect(lines).toContainEqual(upgradePath);
        expect(seed.peers()).toEqual([]);
      });

      test("a current peer fails to start if only old peers answer, instead of forming a second network", async () => {
        const { address } = closedAtEnd(await old.createPeer(options));
        const joining = today.createPeer({ ...options, peers: [address] }).then(closedAtEnd);
        await expect(joining).rejects.toMatchObject({ code: "wrong-network", message: upgradePath });
      });

      test("current peers find each other through an old seed", async () => {
        const seeds = [closedAtEnd(await old.createSeed(options)).address];
        const first = closedAtEnd(await today.createPeer({ ...options, seeds }));
        const second = closedAtEnd(await today.createPeer({ ...options, seeds }));
        first.answer("echo", (request) => request.text());
        await second.ready({ atLeast: 2 });
        expect((await second.request("echo", "hello")).text()).toBe("hello");
      });
    });

    test("a current peer fails to start if its seed knows only old peers", async () => {
      const seeds = [closedAtEnd(await old.createSeed({ listen })).address];
      closedAtEnd(await old.createPeer({ listen, seeds }));
      const joining = today.createPeer({ listen, seeds }).then(closedAtEnd);
      await expect(joining).rejects.toMatchObject({ code: "wrong-network", message: upgradePath });
    });

    test("a forgotten old peer accuses no current one, and is declared dead once no peer of 0.6 links it", async () => {
      const previous: typeof today = await import(
        pathToFileURL(await buildRelease(releases["0.6"], tempFolder())).href
      );
      const bridge = closedAtEnd(await previous.createPeer({ listen }));
      const joining = { listen, peers: [bridge.address] };
      const forgotten = closedAtEnd(await old.createPeer(joining));
      const current = [closedAtEnd(await today.createPeer(joining)), closedAtEnd(await today.createPeer(joining))];
      const [accused, refusals]: [string[], string[]] = [[], []];
      bridge.on("suspect", ({ peer }) => accused.push(peer.address));
      current[0]!.on("turned-away", ({ message }) => refusals.push(message));
      await until(() => refusals.length >= 10, "the old peer is refused repeatedly");
      expect(accused.filter((address) => address !== forgotten.address)).toEqual([]);

      await bridge.close();
      const statusAt = (peer: today.Peer) => peer.peers().find(({ id }) => id === forgotten.id)?.status ?? "dead";
      await until(() => current.every((peer) => statusAt(peer) === "dead"), "the old peer is declared dead");
    });

    test("hearsay doctor names an old peer and the upgrade path", async () => {
      const { address } = closedAtEnd(await old.createPeer({ listen }));
      const { code, stdout } = await runToEnd(process.execPath, ["lib/cli/main.js", "doctor", "--peer", address]);
      expect(code).toBe(1);
      expect(stdout.replace(/\s+/g, " ")).toMatch(/runs Hearsay 0\.2 or 0\.3.*stop all processes/);
    });
  });
}
