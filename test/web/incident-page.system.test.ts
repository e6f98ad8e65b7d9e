/** The page of any survivor, opened after an incident, tells what has happened. */
import { readFile } from "node:fs/promises";
import { fileURLToPath } from "node:url";
import type { Browser, Page } from "playwright-core";
import { afterAll, beforeAll, describe, expect, test } from "vitest";
import { peerSubject } from "../../src/operate/http/peer-subject.ts";
import { type Endpoint, startEndpoint } from "../../src/operate/http/server.ts";
import { Wires } from "../../src/peer/net/faults/wires.ts";
import { splitAddress } from "../../src/protocol/core/model/address.ts";
import { type StartedPeer, startPeer } from "../../src/runtime/start/start-peer.ts";
import { until } from "../operate/cli/running.ts";
import { freePort } from "../support/ports.ts";
import { hasBrowser, launchBrowser, watchedPage } from "./browser.ts";

const webFolder = fileURLToPath(new URL("../../lib/web", import.meta.url));
const names = ["p1", "p2", "p3", "p4", "p5", "p6"] as const;

describe.skipIf(!hasBrowser())("six peers, of which one was killed, and two were cut off for a while", () => {
  const peers = new Map<string, StartedPeer>();
  const wires = new Wires();
  let browser: Browser;
  let endpoint: Endpoint;
  let page: Page;
  let complaints: string[];
  const one = (name: string) => peers.get(name)!;
  const portOf = (name: string) => splitAddress(one(name).peer.address).port;
  const aliveTo = (name: string) => one(name).peer.peers({ where: { status: "alive" } }).length;
  const deadTo = (name: string) => one(name).peer.peers({ where: { status: "dead" } }).length;

  beforeAll(async () => {
    for (const name of names) {
      const first = peers.get("p1");
      // An invisible character, so that it looks like another peer; and a tag that looks like a fact of the page.
      const tags = { name: name === "p6" ? "p1\u200b" : name, region: name > "p4" ? "us" : "eu", Link: "encrypted" };
      const contacts = first === undefined ? {} : { peers: [first.peer.address] };
      const listen = { host: "127.0.0.1", port: await freePort() };
      const started = await startPeer({ listen, preset: "local", tags, ...contacts }, { wires });
      peers.set(name, started);
      await started.join();
    }
    await until(() => names.every((name) => aliveTo(name) === 6), "all know all");
    one("p3").crash();
    const left = names.filter((name) => name !== "p3");
    await until(() => left.every((name) => aliveTo(name) === 5), "all know of the death");
    const far = new Set([portOf("p5"), portOf("p6")]);
    wires.change((a, b) => far.has(a) !== far.has(b));
    await until(() => deadTo("p2") === 3, "the larger side is sure of it");
    wires.change(undefined);
    await until(() => left.every((name) => aliveTo(name) === 5), "all know all again");
    // Whose page it is was never asked, and has done nothing special.
    endpoint = await startEndpoint(peerSubject(one("p4")), { port: 0, webFolder });
    browser = await launchBrowser();
    ({ page, complaints } = await watchedPage(browser));
    await page.goto(endpoint.url);
  });
  afterAll(async () => {
    await browser?.close();
    await endpoint?.close();
    for (const { crash } of peers.values()) crash();
  });

  test("the page lists the incidents in order, one per line", async () => {
    await page.getByRole("heading", { name: "5 of 6 peers are alive: 1 killed" }).waitFor();
    const lines = page.locator(".incidents li:not([data-kind=doubted]) .story");
    const told = async () => (await lines.allInnerTexts()).map((text) => text.replace(/\s+/g, " "));
    const seconds = /\+\d+(?:\.\d{3})? s/.source;
    await expect
      .poll(told)
      .toEqual([
        expect.stringMatching(`^p3 killed → suspected by \\S+(?: ${seconds})? → declared dead by all ${seconds}$`),
        expect.stringMatching(
          `^Network split for a while, two sides: 3 and 2 \\(all 2 of region=us\\) → the side of 3 declared the other dead ${seconds} → partition healed ${seconds}$`,
        ),
      ]);
  });

  test("the incident data can be saved", async () => {
    const [download] = await Promise.all([
      page.waitForEvent("download"),
      page.getByRole("button", { name: "Save" }).click(),
    ]);
    const saved = JSON.parse(await readFile(await download.path(), "utf8"));
    expect(saved.incidents.join("\n")).toContain("p3 killed");
    expect(saved.overview.peers).toHaveLength(6);
  });

  test("a peer can't impersonate another peer or the page", async () => {
    const impostor = page.locator(".group button", { hasText: one("p6").peer.address });
    await impostor.waitFor();
    expect(await page.locator(".group button", { hasText: /^\s*p1\s*$/ }).count()).toBe(1);
    await impostor.click();
    await page.waitForSelector(".panel h2:focus");
    const said = page.locator(".panel h3:text('Its own tags') + .facts");
    expect(await said.innerText()).toMatch(/name\s+p1\\x200b/);
    expect(await said.innerText()).toMatch(/Link\s+encrypted/);
    await page.keyboard.press("Escape");
    await impostor.and(page.locator(":focus")).waitFor();
  });

  test("publishes on the topic that is typed, and lists that topic whole", async () => {
    const topic = "orders/europe/germany/berlin/customer-created";
    const messages = one("p1").peer.subscribe(topic);
    await page.getByPlaceholder("Topic", { exact: true }).fill(topic);
    await page.getByLabel("Message to all peers").fill("tea");
    expect(await page.locator("button:disabled").allInnerTexts()).toEqual([]);
    await page.getByRole("button", { name: "Publish" }).click();
    expect((await messages.next()).value?.text()).toBe("tea");
    const listed = page.locator("li", { hasText: topic });
    await listed.waitFor();
    const clipped = await listed
      .locator("*")
      .evaluateAll((all) => all.filter((part) => part.scrollWidth > part.clientWidth).map((part) => part.textContent));
    expect(clipped).toEqual([]);
  });

  test("had no errors", () => expect(complaints).toEqual([]));
});
