/** Where the warning about a failed job says that its processor has thrown. */
import { expect, onTestFinished, test, vi } from "vitest";
import { createPeer } from "../../../src/index.ts";
import { createBackendFactory } from "../../../src/integrations/bullmq/index.ts";
import { closedAtEnd } from "../../support/cleanup.ts";
import { alone, bullOn } from "./world.ts";

test.each([
  ["a process warning", 1, /will not be retried: no mailbox for \[payload\].*\n {4}at .*findMailbox .*\n {4}at /],
  ["a process warning", 2, /will be retried: no mailbox for \[payload\].*\n {4}at .*findMailbox .*\n {4}at /],
  ["the logger", 2, /will be retried: no mailbox for \[payload\].*Thrown at \S*findMailbox /],
])("%s has the stack of a job with %i attempts", async (where, attempts, expected) => {
  const warnings: string[] = [];
  const warn = (text) => void warnings.push(text);
  const spy = vi.spyOn(process, "emitWarning").mockImplementation(warn);
  onTestFinished(() => spy.mockRestore());
  const logger = where === "the logger" ? { debug() {}, info() {}, warn, error() {} } : undefined;
  const peer = closedAtEnd(await createPeer({ logger }));
  peer.on("storage", () => {});
  const { queue, worker } = bullOn(createBackendFactory(peer, alone));
  worker(async function findMailbox({ data }) {
    throw new Error(`no mailbox for ${data.to}`);
  });
  await queue().add("welcome", { to: "annabel" }, { attempts });
  await expect.poll(() => warnings).toContainEqual(expect.stringMatching(expected));
  expect(warnings.join()).not.toContain("annabel");
});
