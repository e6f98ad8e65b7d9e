import "reflect-metadata";
import { once } from "node:events";
import { createBullBoard } from "@bull-board/api";
import { BullMQAdapter } from "@bull-board/api/bullMQAdapter";
import { ExpressAdapter } from "@bull-board/express";
import { BullModule, getQueueToken, Processor, WorkerHost } from "@nestjs/bullmq";
import { Module } from "@nestjs/common";
import { NestFactory } from "@nestjs/core";
import { setDefaultBackendFactory } from "bullmq";
import express from "express";
import { expect, onTestFinished, test } from "vitest";
import { closedAtEnd } from "../../support/cleanup.ts";
import { hasBrowser, launchBrowser, watchedPage } from "../../web/browser.ts";
import { alone, bullPeers } from "./world.ts";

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
