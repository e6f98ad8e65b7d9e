/** The kubelet probes a pod's first IP, which is IPv4 on some clusters and IPv6 on others. */
import { readdirSync, readFileSync } from "node:fs";
import { join } from "node:path";
import type { Container } from "kubernetes-types/core/v1.js";
import { expect, test } from "vitest";
import { hasNoMachines } from "../environments/programs.ts";
import { runToEnd } from "../support/exit-codes.ts";
import { patienceMs } from "../support/patience.ts";
import { objectsIn } from "./shipped.ts";

const containers = readdirSync("deploy", { recursive: true, encoding: "utf8" })
  .filter((name) => name.endsWith(".yaml"))
  .flatMap((name) => objectsIn<{ spec? }>(join("deploy", name)))
  .flatMap(({ spec }): Container[] =>
    [spec?.template?.spec.initContainers ?? [], spec?.template?.spec.containers ?? []].flat(),
  );

test("every container that is probed over HTTP listens on ::", () => {
  const hosts = containers
    .filter(({ livenessProbe }) => livenessProbe?.httpGet !== undefined)
    .map(({ command = [], args = [] }) => [...command, ...args].join(" "))
    .map((line) =>
      line.includes("shop.mjs")
        ? /serveAdmin\(peer, \{ host: "(.*?)"/.exec(readFileSync("deploy/app/shop.mjs", "utf8"))![1]
        : /--http=\[?(\S*?)\]?:\d+/.exec(line)?.[1],
    );
  expect(hosts).toEqual(Array(5).fill("::"));
});

test.skipIf(hasNoMachines).each([
  ["IPv6", "ip addr add fd00::7/64 dev lo nodad", "[fd00::7]"],
  ["IPv4", "ip addr add 10.0.0.7/24 dev lo", "10.0.0.7"],
  ["IPv4, and IPv6 turned off", "ip addr add 10.0.0.7/24 dev lo; echo 1 > $ipv6/conf/all/disable_ipv6", "10.0.0.7"],
  ["IPv4, and separate sockets by default", "ip addr add 10.0.0.7/24 dev lo; echo 1 > $ipv6/bindv6only", "10.0.0.7"],
])("an endpoint on :: answers at its URL, and at the IP of a pod with %s", async (_name, setup, ip) => {
  const program = `
    import { createPeer } from "hearsay";
    import { serveAdmin } from "hearsay/admin";
    const peer = await createPeer({ listen: "127.0.0.1" });
    const { url } = await serveAdmin(peer, { host: "::", port: 8080, token: crypto.randomUUID() });
    for (const base of [url, "http://${ip}:8080/"]) console.log((await fetch(base + "healthz")).status);
    await peer.close();`;
  const script = `ipv6=/proc/sys/net/ipv6; ip link set lo up; ${setup}; exec "$0" --input-type=module --eval "$1"`;
  const words = ["--net", "sh", "-ec", script, process.execPath, program];
  expect(await runToEnd("unshare", words, { timeout: patienceMs })).toMatchObject({ stdout: "200\n200\n", stderr: "" });
});
