/** A short visit to each page in Firefox. The thorough tests of the pages run in Chromium. */
import { afterAll, describe, expect, test } from "vitest";
import { dashboardLink, until, Workshop } from "../operate/cli/running.ts";
import { Firefox, hasFirefox, keys } from "./firefox.ts";
import { hasSite, servedSite } from "./site.ts";

describe.skipIf(!hasFirefox())("in Firefox", () => {
  const workshop = new Workshop();
  afterAll(() => workshop.close());

  async function playgroundAddress(): Promise<string> {
    const served = workshop.run(["playground", "--json"]);
    await until(() => served.events().length > 0, "the playground is served", served);
    return String(served.events()[0]!.address);
  }

  async function expectInOrder(firefox: Firefox): Promise<void> {
    expect(await firefox.evaluate("document.documentElement.scrollWidth - innerWidth")).toBeLessThanOrEqual(0);
    expect(firefox.complaints).toEqual([]);
  }

  test.each([1_280, 390])("the playground plays at %i px, and its controls work meanwhile", async (width) => {
    const firefox = await Firefox.launch(width);
    const address = () => firefox.evaluate("decodeURIComponent(location.hash)");
    const moment = async () => Number(await firefox.evaluate("document.querySelector('.at')?.dataset.at"));
    const playsOn = async () => {
      await expect.poll(() => firefox.text(".at")).not.toContain("going there");
      const before = await moment();
      await expect.poll(moment).not.toBe(before);
    };
    await firefox.goto(await playgroundAddress());
    await expect.poll(() => firefox.text('[data-chart="spread"]')).toContain("60 of 60 peers got the message");

    await firefox.hold('[name="loss"]', 0.05, 0.5);
    await playsOn();
    await firefox.release();
    await expect.poll(address).toContain("'lossRate':0.05");

    await firefox.click(".seed input");
    await firefox.type(`${keys.end}${keys.backspace}4`);
    await playsOn();
    await firefox.type(`2${keys.enter}`);
    await expect.poll(address).toContain("'randomSeed':42");

    await firefox.hold(".line-of-time input", 0.2);
    await playsOn();
    expect(await firefox.text(".at")).toMatch(/^Go to 1[456]\./);
    await firefox.release();
    await expect.poll(moment).toBeGreaterThan(14_000);

    await firefox.click('[title^="Cut a random half"]');
    await expect.poll(() => firefox.text(".remarks")).toContain("30 peers cut off from the others");
    await expectInOrder(firefox);
  });

  test("the tutorial plays a step to its end", async () => {
    const firefox = await Firefox.launch(390);
    await firefox.goto(new URL("story.html", await playgroundAddress()).href);
    await firefox.click("a.deed");
    await expect.poll(() => firefox.text('[data-frame="A.1"]')).not.toBeNull();
    await firefox.click('nav [href="#2"]');
    await firefox.click('.peer[data-marked="true"]');
    await expect.poll(() => firefox.text(".words")).toContain("All 20 know");
    await expectInOrder(firefox);
  });

  test.skipIf(!hasSite())("the site runs its network, and finds a guide", async () => {
    const firefox = await Firefox.launch(1_280);
    await firefox.goto(await servedSite());
    await firefox.click(".live button.main");
    await expect.poll(() => firefox.text('.live [role="status"]')).toContain("peer 5");
    await firefox.click("#local-search button");
    await firefox.click("#localsearch-input");
    await firefox.type("mutex");
    await firefox.click('.results a[href*="guides/keys"]');
    await expect.poll(() => firefox.text("h1")).toContain("Keys and locks");
    await expectInOrder(firefox);
  });

  test("the dashboard follows a network", async () => {
    const up = workshop.run(["up", "--peers", "3"]);
    await until(() => up.stdout().includes("the link with the token in"), "the dashboard is served", up);
    const firefox = await Firefox.launch(1_280);
    await firefox.goto(dashboardLink(up));
    await expect.poll(() => firefox.text(".connection.live")).not.toBeNull();
    await expectInOrder(firefox);
  });
});
