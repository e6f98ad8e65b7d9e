/** The data directories of dedicated replicas of the last release, under today's manifest. */
import { dirname, join } from "node:path";
import { pathToFileURL } from "node:url";
import type { StatefulSet } from "kubernetes-types/apps/v1.js";
import { expect, test } from "vitest";
import { openQueue } from "../../src/durable/queue/index.ts";
import { createSecret } from "../../src/peer/net/security/secret.ts";
import { buildRelease, hasRelease, lastRelease } from "../../tools/build/release.ts";
import { until, Workshop } from "../operate/cli/running.ts";
import { startTestPeer } from "../support/api/loopback.ts";
import { closedAtEnd, tempFolder } from "../support/cleanup.ts";
import { objectsIn } from "./shipped.ts";

const set = objectsIn<StatefulSet>("deploy/kubernetes/queue.yaml").find(({ kind }) => kind === "StatefulSet")!;
const args = set.spec!.template.spec!.containers[0]!.args!.map((word) => word.replace(/^--http=.*/, "--http=0"));

test.runIf(process.env.CI === "true" || hasRelease(lastRelease))(
  "an upgrade with a full stop, and a rolling restart after it, keep their jobs and the majority guarantee",
  async () => {
    const library = await buildRelease(lastRelease, tempFolder());
    const [old, oldQueues] = await Promise.all(
      [library, join(dirname(library), "queue.js")].map((path) => import(pathToFileURL(path).href)),
    );
    const workshop = new Workshop();
    const secret = createSecret();
    const listen = { host: "127.0.0.1" };
    const application = await startTestPeer({ listen, secret });
    const volumes = ["a", "b", "c"].map((name) => join(workshop.folder, name));

    /** Does what `queue replica mail --data-dir` does in the last release. */
    async function startOld(dataDir: string) {
      const peer = closedAtEnd(
        await old.createPeer({ secret, listen, dataDir, peers: [application.address], observer: true }),
      );
      const mail = await oldQueues.openQueue(peer, "mail", { store: true, copies: 2 });
      return { peer, mail };
    }
    async function startNew(volume: string) {
      const env = { HEARSAY_SECRET: secret, HEARSAY_DATA_DIR: volume, HEARSAY_PEERS: application.address };
      const replica = workshop.run([...args, "--host=127.0.0.1"], "", env);
      const url = () => /http:\S+(?=\n)/.exec(replica.stdout() + replica.stderr())?.[0];
      await until(() => url() !== undefined, "the endpoint", replica);
      await expect.poll(async () => (await fetch(`${url()}readyz`)).status).toBe(200);
      return async () => {
        replica.child.kill("SIGTERM");
        expect(await replica.exit(), replica.stderr()).toBe(0);
      };
    }
    const earlier = await Promise.all(volumes.map(startOld));
    await expect.poll(async () => (await earlier[0]!.mail.status()).voting).toMatchObject({ failuresTolerated: 1 });
    let added = 0;
    await earlier[0]!.mail.add(`job ${++added}`);
    await Promise.all(earlier.map(({ peer }) => peer.drain()));

    const stops = await Promise.all(volumes.map(startNew));
    const mail = await openQueue(application, "mail");
    const voting = async () => (await mail.status()).voting;
    for (const index of [2, 1, 0]) {
      await expect.poll(voting).toMatchObject({ failuresTolerated: 1 });
      await Promise.all([stops[index]!(), mail.add(`job ${++added}`)]);
      await mail.add(`job ${++added}`);
      stops[index] = await startNew(volumes[index]!);
      expect((await mail.status()).replicas.map(({ isSynced }) => isSynced)).toEqual([true, true, true]);
    }
    await expect.poll(voting).toMatchObject({ needsMajority: true, failuresTolerated: 1 });
    expect(await mail.counts()).toMatchObject({ waiting: added });
  },
);
