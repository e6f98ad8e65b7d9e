// A peer of a built package on a machine of `networks.system.test.ts`. It takes commands on its standard input.
import { createSocket } from "node:dgram";
import { createInterface } from "node:readline";

const { library, takesUdpPort, ...options } = JSON.parse(process.argv[2]);
const { createPeer } = await import(library);
if (takesUdpPort) await new Promise((bound) => createSocket("udp4").bind(7946, bound));
process.on("warning", ({ message }) => console.log(`warning: ${message}`));
const peer = await createPeer({ maxPauseMs: 120_000, ...options });
peer.answer(`echo.${peer.id}`, (request) => request.text());
console.log("started");

for await (const line of createInterface(process.stdin)) {
  const text = line.repeat(2_100).slice(0, 2_100);
  const [other] = peer.peers({ where: { isSelf: false, status: "alive" } });
  const answer = await peer.request(`echo.${other.id}`, text, { timeoutMs: 120_000 });
  console.log(answer.text() === text ? line : "wrong answer");
}
process.exit();
