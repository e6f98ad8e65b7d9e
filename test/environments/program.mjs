// A minimal application: either a seed, or a peer that greets all others and waits for a given number of greetings. It
// takes its options as JSON, prints JSON lines, and exits when its standard input closes.
import { createPeer, createSeed } from "hearsay";

const { seed, peer, greetings, tellsRefusals } = JSON.parse(process.argv[2]);
const say = (line) => process.stdout.write(`${JSON.stringify(line)}\n`);
process.stdin.on("end", () => process.exit()).resume();

try {
  if (seed !== undefined) {
    const { port, address } = await createSeed(seed);
    say({ port, address });
  } else {
    const one = await createPeer(peer);
    if (tellsRefusals) one.on("turned-away", ({ reason }) => say({ refused: reason }));
    one.answer("pid", () => String(process.pid));
    say({ address: one.address });
    const heard = new Set();
    const hellos = one.subscribe("hello");
    await one.publish("hello", one.address, { allowAlone: true });
    for await (const message of hellos) if (heard.add(message.text()).size === greetings) break;
    say({ heard: [...heard].sort() });
  }
} catch (error) {
  say({ code: error.code, message: error.message });
}
