/** `--redis` of the built command line: real processes, a secret, and faults. */
import { writeFileSync } from "node:fs";
import { connect } from "node:net";
import { join } from "node:path";
import { describe, expect, test } from "vitest";
import { until, Workshop } from "../../operate/cli/running.ts";
import { freePort } from "../../support/ports.ts";
import { redisPeers } from "./redis-peers.ts";
import { dial, request, subscriber, WireClient } from "./wire-client.ts";

describe("three peers with clients", () => {
  test.each(["SIGKILL", "SIGSTOP"] as const)(
    "after %s of one, the others' clients lose nothing, and NUMSUB counts live peers",
    async (signal) => {
      const [one, other, victim] = await redisPeers(new Workshop(), 3);
      const listeners = [await subscriber(one!, "SUBSCRIBE", "a"), await subscriber(other!, "SUBSCRIBE", "a")];
      await subscriber(victim!, "SUBSCRIBE", "a");
      const [publishers, asker] = [[await dial(one!), await dial(other!)], await dial(one!)];
      expect(await asker.call("PUBSUB", "NUMSUB", "a")).toEqual(["a", 3]);
      const payloads = Array.from({ length: 400 }, (_, index) => `${index}`.padEnd(10_000));
      for (const [index, payload] of payloads.entries()) {
        if (index === 100) victim!.running.child.kill(signal);
        await Promise.all(publishers.map((publisher, number) => publisher.call("PUBLISH", "a", number + payload)));
        if (index === 101) expect(await asker.call("PUBSUB", "NUMSUB", "a")).toEqual(["a", 2]);
      }
      for (const listener of listeners) {
        // A server logs why it has disconnected a subscriber.
        const messages = await listener
          .take(800)
          .catch((error) => expect.fail(`${error}\n${one!.running.stderr()}${other!.running.stderr()}`));
        const heard = (messages as string[][]).map(([, , payload]) => payload!.trim());
        for (const number of ["0", "1"]) {
          expect(heard.filter((text) => text[0] === number)).toEqual(payloads.map((text) => number + text.trim()));
        }
      }
    },
  );

  test("a frozen peer is waited for until it is dead, and counts again when it continues", async () => {
    const [one, frozen] = await redisPeers(new Workshop(), 2);
    const [listener, client] = [await subscriber(frozen!, "SUBSCRIBE", "a"), await dial(one!)];
    frozen!.running.child.kill("SIGSTOP");
    client.write((request("PUBSUB", "NUMSUB", "a") + request("PUBLISH", "a", "meanwhile")).repeat(200));
    expect((await client.take(400)).slice(-2)).toEqual([["a", 0], 0]);
    frozen!.running.child.kill("SIGCONT");
    await listener.take(200);
    await expect.poll(() => client.call("PUBSUB", "NUMSUB", "a")).toEqual(["a", 1]);
  });
});

test("clients and channels show in the metrics", async () => {
  const [peer] = await redisPeers(new Workshop(), 1, ["--http", "0"]);
  await subscriber(peer!, "SUBSCRIBE", "a", "b", "c");
  await subscriber(peer!, "PSUBSCRIBE", "*");
  await (await dial(peer!)).call("PUBLISH", "a", "1");
  const urlOf = () => peer!.running.events().find(({ event }) => event === "http")?.url;
  await until(() => urlOf() !== undefined, "the endpoint listens");
  const metrics = await (await fetch(new URL("metrics", urlOf() as string))).text();
  expect(metrics.match(/^hearsay_redis_.*/gm)).toEqual(
    [
      "clients 3",
      "channels 3",
      "patterns 1",
      "published_total 1",
      "delivered_total 2",
      "dropped_clients_total 0",
      "refused_commands_total 0",
    ].map((line) => `hearsay_redis_${line}`),
  );
});

test("a peer serves a Unix socket with a password, and ends its clients when it leaves", async () => {
  const workshop = new Workshop();
  writeFileSync(join(workshop.folder, "password.txt"), "sesame\n");
  const peer = workshop.run(["peer", "--redis", "./redis.sock", "--redis-password-file", "password.txt"]);
  await until(() => /Redis clients: unix:\/\/\/.*redis.sock\n/.test(peer.stderr()), "it listens", peer);
  const client = new WireClient(connect(join(workshop.folder, "redis.sock")));
  expect(await client.call("AUTH", "sesame")).toBe("OK");
  peer.child.kill("SIGTERM");
  await client.closed;
  expect(await peer.exit()).toBe(0);
});

test.each([
  ["--redis 0", "so it needs a password: give --redis-password-file or HEARSAY_REDIS_PASSWORD"],
  ["--redis 0.0.0.0:0", "so it needs a password and TLS: give --redis-password-file"],
  ["--redis 0.0.0.0:0 --secret-file secret.txt --insecure", "or --redis-insecure"],
  ["--redis redis://localhost", "Expected a port, ip:port, or the path of a Unix socket"],
  ["--redis-insecure", "--redis-insecure has no effect without --redis"],
  ["--redis 0 --redis-tls-cert a", "must be given together"],
  ["--redis 0 --redis-password-file nothing", "cannot read the file of the Redis password: no such file"],
  ["--redis 0 --dialect classic", "--redis works only with --dialect native"],
])("hearsay peer %s is refused", async (flags, message) => {
  const workshop = new Workshop();
  writeFileSync(join(workshop.folder, "secret.txt"), "a secret of more than 16 characters", { mode: 0o600 });
  const peer = workshop.run(["peer", ...flags.split(" ")]);
  expect([await peer.exit(), peer.stderr()]).toEqual([2, expect.stringContaining(message)]);
});

test("hearsay up --redis opens a port at each peer, with the password that it prints", async () => {
  const up = new Workshop().run(["up", "--redis", "--peers", "2", "--seeds", "1", "--messages", "0", "--json"]);
  await until(() => up.events().some(({ event }) => event === "ready"), "the peers are linked", up);
  const urls = up.events().flatMap(({ event, url }) => (event === "redis" ? [new URL(url as string)] : []));
  const [here, there] = urls.map(({ port }) => ({ port: Number(port) }));
  const password = up.events().find(({ event }) => event === "redis-password")!.password as string;
  const [listener, publisher] = [await dial(here!), await dial(there!)];
  expect(await publisher.call("PUBLISH", "news", "forged")).toBe("-NOAUTH Authentication required.");
  for (const client of [listener, publisher]) await client.call("AUTH", password);
  await listener.call("SUBSCRIBE", "news");
  await publisher.call("PUBLISH", "news", "hello");
  expect(await listener.next()).toEqual(["message", "news", "hello"]);
});

test("hearsay up --redis uses the password of the environment, and does not print it", async () => {
  const env = { HEARSAY_REDIS_PASSWORD: "open sesame" };
  const up = new Workshop().run(["up", "--redis", "--peers", "1", "--seeds", "1"], undefined, env);
  await until(() => up.stdout().includes("dashboard: "), "it listens", up);
  const client = await dial({ port: Number(/redis:\/\/.*:(\d+)/.exec(up.stdout())![1]) });
  expect(await client.call("AUTH", "open sesame")).toBe("OK");
  expect(up.stdout()).not.toContain("sesame");
});

test("hearsay up --redis takes the given port for its first peer", async () => {
  const port = await freePort();
  const up = new Workshop().run(["up", "--redis", `${port}`, "--peers", "1", "--seeds", "1", "--redis-insecure"]);
  await until(() => up.stdout().includes(`p1 serves Redis clients at redis://127.0.0.1:${port}\n`), "it listens", up);
  expect(await (await dial({ port })).call("PING")).toBe("PONG");
});
