/** Classic peers in a process that is behind with its own sockets. */
import { connect } from "node:net";
import { expect, onTestFinished, test } from "vitest";
import { until } from "../../support/patience.ts";
import { startClassicPeer, startSeed } from "../../support/sockets.ts";

function block(forMs: number): void {
  Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, forMs);
}

/** Makes each turn of the event loop take this long, as the other peers of a large network would. */
function slowTurns(turnMs: number): void {
  let next = setImmediate(function turn() {
    block(turnMs);
    next = setImmediate(turn);
  });
  onTestFinished(() => clearImmediate(next));
}

async function linkedPair() {
  const seed = await startSeed();
  const options = { config: { probeIntervalMs: 200 } };
  const [one, other] = [
    await startClassicPeer([seed.address], options),
    await startClassicPeer([seed.address], options),
  ];
  await until(() => one.peer.neighbors().length + other.peer.neighbors().length === 2, "the peers are linked");
  const count = (type: string) => one.events.filter((event) => event.type === type).length;
  return { one, other, count };
}

test("a request that waits behind gossip for a peer of the same process is no miss", async () => {
  const { other, count } = await linkedPair();
  slowTurns(10);
  const text = "1731234567.5:10.0.0.7:6001:GOSSIP1";
  // The port accepts one connection in each turn, so the last of these waits for five intervals of the test.
  for (let copies = 0; copies < 100; copies++)
    connect(other.port, "127.0.0.1")
      .on("error", () => {})
      .end(text)
      .resume();
  const answered = count("alive");
  await until(() => count("alive") > answered + 3, "further tests are answered");
  expect(count("silent")).toBe(0);
});

test("slow turns are no miss, but a neighbor that freezes meanwhile is reported after three", async () => {
  const { other, count } = await linkedPair();
  slowTurns(60);
  const answered = count("alive");
  await until(() => count("alive") > answered + 2, "further tests are answered");
  expect(count("silent")).toBe(0);
  other.peer.freeze();
  await until(() => count("dead") === 1, "the frozen peer is reported");
  expect(count("silent")).toBe(3);
});
