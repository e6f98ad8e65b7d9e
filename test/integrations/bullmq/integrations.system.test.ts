import "reflect-metadata";
import { once } from "node:events";
import { createBullBoard } from "@bull-board/api";
import { BullMQAdapter } from "@bull-board/api/bullMQAdapter";
import { ExpressAdapter } from "@bull-board/express";
import { BullModule, getQueueToken, Processor, WorkerHost } from "@nestjs/bullmq";
import { Module } from "@nestjs/common";
import { NestFactory } from "@nestjs/core";
import { FlowProducer, setDefaultBackendFactory } from "bullmq";
import express from "express";
import { expect, onTestFinished, test } from "vitest";
import { createTestBackendFactory } from "../../../src/integrations/bullmq/test/index.ts";
import { closedAtEnd } from "../../support/cleanup.ts";
import { hasBrowser, launchBrowser, watchedPage } from "../../web/browser.ts";
import { alone, bullOn, bullPeers } from "./world.ts";

test("@nestjs/bullmq runs a processor, and closes with its application", async () => {
  const [{ factory, events, peer }] = await bullPeers(alone);
  setDefaultBackendFactory(factory);
  onTestFinished(() => setDefaultBackendFactory());
  class Mailer extends WorkerHost {
    async process(job) {
      return `sent to ${job.data}`;
    }
  }
  class App {}
  Processor("mail")(Mailer);
  Module({
    imports: [BullModule.forRoot({ connection: {} }), BullModule.registerQueue({ name: "mail" })],
    providers: [Mailer],
  })(App);
  const app = await NestFactory.createApplicationContext(App, { logger: false, abortOnError: false });
  const job = await app.get(getQueueToken("mail")).add("welcome", "ada");
  expect(await job.waitUntilFinished(events())).toBe("sent to ada");
  await app.close();
  await peer.drain();
});

test.runIf(hasBrowser())("Bull Board shows a failed job with its log, and retries it", async () => {
  const [one] = await bullPeers(alone);
  const queue = one.queue();
  one.worker(async (job) => {
    await job.log("connecting to the server");
    if (job.attemptsMade === 0) throw new Error("mailbox is full");
  });
  const job = await queue.add("welcome", { to: "ada" });
  await queue.upsertJobScheduler("digest", { pattern: "0 0 1 1 *" });
  await expect.poll(() => job.getState()).toBe("failed");
  const serverAdapter = new ExpressAdapter();
  createBullBoard({ queues: [new BullMQAdapter(queue)], serverAdapter });
  const server = closedAtEnd(express().use(serverAdapter.getRouter()).listen(0, "127.0.0.1"));
  await once(server, "listening");
  const { page } = await watchedPage(closedAtEnd(await launchBrowser()));
  const failures: string[] = [];
  page.on("response", (response) => response.status() >= 400 && failures.push(response.url()));
  // The page asks for web fonts.
  await page.route(
    ({ hostname }) => hostname !== "127.0.0.1",
    (route) => route.abort(),
  );
  const base = `http://127.0.0.1:${server.address().port}/queue/mail`;
  await page.goto(`${base}?status=failed`);
  await page.getByText("welcome").first().waitFor();
  await page.goto(`${base}/${job.id}`);
  await page.getByText("mailbox is full").first().waitFor();
  await page.getByText("Logs", { exact: true }).click();
  await page.getByText("connecting to the server").waitFor();
  await page.goto(`${base}?status=failed`);
  await page.getByRole("button", { name: /retry all/i }).click();
  await page.getByRole("button", { name: /confirm/i }).click();
  await expect.poll(() => job.getState()).toBe("completed");
  expect(failures).toEqual([]);
});

test.runIf(hasBrowser())("Bull Board shows a flow across queues, from its parent and from a child", async () => {
  const { factory, queue } = bullOn(createTestBackendFactory());
  const children = ["cover", "index"].map((name) => ({ name, queueName: "parts", opts: { jobId: name } }));
  const flows = closedAtEnd(new FlowProducer({ connection: {} }, factory));
  await flows.add({ name: "yearbook", queueName: "mail", opts: { jobId: "book" }, children });
  const serverAdapter = new ExpressAdapter();
  createBullBoard({ queues: [queue(), queue("parts")].map((one) => new BullMQAdapter(one)), serverAdapter });
  const server = closedAtEnd(express().use(serverAdapter.getRouter()).listen(0, "127.0.0.1"));
  await once(server, "listening");
  const { page } = await watchedPage(closedAtEnd(await launchBrowser()));
  await page.route(
    ({ hostname }) => hostname !== "127.0.0.1",
    (route) => route.abort(),
  );
  const base = `http://127.0.0.1:${server.address().port}`;
  await page.goto(`${base}/queue/mail?status=waiting-children`);
  await page.getByText("yearbook").first().waitFor();
  await page.goto(`${base}/queue/parts/cover`);
  for (const name of ["yearbook", "index"]) await page.getByText(name, { exact: true }).first().waitFor();
  const { flowRoot } = await (await fetch(`${base}/api/queues/mail/book/flow`)).json();
  expect(flowRoot).toMatchObject({ state: "waiting-children", children: [{ id: "cover" }, { id: "index" }] });
});
