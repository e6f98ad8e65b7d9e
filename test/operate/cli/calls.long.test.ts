/** `hearsay request`, `dispatch` and `topics` of the built command line. */
import { expect, test } from "vitest";
import { AnswerError } from "../../../src/index.ts";
import { startTestPeer } from "../../support/api/loopback.ts";
import { Workshop } from "./running.ts";

async function service() {
  const peer = await startTestPeer({ listen: { host: "127.0.0.1" } });
  const workshop = new Workshop();
  const run = async (words: string[], input?: string) => {
    const running = workshop.run([...words, "--peer", peer.address], input);
    return running.result();
  };
  return { peer, run };
}

test("hearsay request prints the answer, and has different exit codes for an error and a missing responder", async () => {
  const { peer, run } = await service();
  peer.answer("shout", (question) => question.text().toUpperCase());
  peer.answer("broken", () => Promise.reject(new AnswerError("sold-out", "no tea left")));
  const [text, piped, failed, nobody] = await Promise.all([
    run(["request", "shout", "tea", "--key", "ann", "--retry"]),
    run(["request", "shout", "-", "--json"], "piped"),
    run(["request", "broken", "--json"]),
    run(["request", "unknown"]),
  ]);
  expect(text).toMatchObject({ code: 0, stdout: "TEA\n" });
  expect(JSON.parse(piped.stdout)).toEqual({ peer: peer.address, id: peer.id, text: "PIPED" });
  expect(failed).toMatchObject({ code: 1, stderr: expect.stringContaining("no tea left") });
  expect(JSON.parse(failed.stdout)).toMatchObject({ error: "failed", detail: { code: "sold-out" } });
  expect(nobody).toMatchObject({ code: 7, stdout: "", stderr: expect.stringContaining('"unknown"') });
});

test("hearsay dispatch prints the result, and obeys --attempts and --job-timeout", async () => {
  const { peer, run } = await service();
  let attempts = 0;
  peer.work("double", (job) => job.text().repeat(2));
  peer.work("broken", () => Promise.reject(new Error(`attempt ${++attempts}`)));
  peer.work("count", () => 7 as never);
  const [done, failed, late, dropped] = await Promise.all([
    run(["dispatch", "double", "ab"]),
    run(["dispatch", "broken", "--attempts", "2"]),
    run(["dispatch", "unknown", "--job-timeout", "100ms"]),
    run(["dispatch", "count"]),
  ]);
  expect(dropped).toMatchObject({ code: 1, stdout: "", stderr: expect.stringContaining("the job is done") });
  expect(done).toMatchObject({ code: 0, stdout: "abab\n" });
  expect([failed.code, attempts, late.code]).toEqual([1, 2, 8]);
});

test("hearsay topics counts the subscribers, responders and workers of each topic, and makes control characters visible", async () => {
  const { peer, run } = await service();
  peer.listen(["news", "odd\x1b[2J"], () => {});
  peer.answer("shop/price", () => "3");
  peer.work("shop/pack", () => "");
  await peer.publish("news", "x", { allowAlone: true });
  await peer.request("shop/price");
  const table = await run(["topics"]);
  expect([table.code, ...table.stdout.split("\n").map((line) => line.trim().replace(/ +/g, " "))]).toEqual([
    0,
    "subscribers responders workers published handled failed running waiting topic",
    "1 0 0 1 0 0 0 0 news",
    "1 0 0 0 0 0 0 0 odd\\x1b[2J",
    "0 0 1 0 0 0 0 0 shop/pack",
    "0 1 0 0 1 0 0 0 shop/price",
    "",
  ]);
  const { stdout } = await run(["topics", "shop/pa*", "--json"]);
  expect(JSON.parse(stdout)).toMatchObject({ peer: peer.address, topic: "shop/pack", works: true });
});
