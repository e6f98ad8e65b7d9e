/**
 * Drives Debian's Firefox in headless mode, over WebDriver BiDi. Playwright needs either its own build of Firefox, or
 * commands that the extended support release lacks.
 */
import { spawn } from "node:child_process";
import { once } from "node:events";
import { existsSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { atEnd, tempFolder } from "../support/cleanup.ts";
import { inTime, until } from "../support/patience.ts";
import { isBrowserRequired } from "./browser.ts";

const places = ["/usr/bin/firefox-esr", "/usr/bin/firefox"];
const firefoxPath = [process.env.HEARSAY_FIREFOX ?? "", ...places].find((path) => path !== "" && existsSync(path));

/** The pages come from 127.0.0.1. Without DNS, the browser can't call its maker's services. */
const preferences = {
  "network.dns.disabled": true,
  "network.captive-portal-service.enabled": false,
  "network.connectivity-service.enabled": false,
};

/** WebDriver's codes of keys that have no character. */
export const keys = { backspace: "\ue003", enter: "\ue007", end: "\ue010" };

/** Whether Firefox is installed. Throws if it is required but missing. */
export function hasFirefox(): boolean {
  if (firefoxPath !== undefined) return true;
  if (isBrowserRequired) throw new Error(`Firefox is required here, and there is none at ${places.join(", ")}`);
  process.stderr.write(`tests in Firefox are skipped: there is none at ${places.join(", ")}\n`);
  return false;
}

/** The result of `script.evaluate`. */
interface Evaluated {
  readonly result: { readonly value: string };
  readonly exceptionDetails?: { readonly text: string };
}

/** A browser with one tab. */
export class Firefox {
  /** The errors that its pages have thrown or logged. */
  readonly complaints: string[] = [];
  readonly #socket: WebSocket;
  readonly #replies = new Map<number, PromiseWithResolvers<unknown>>();
  #context = "";

  /** Starts a browser with an empty profile, which ends with the test. */
  static async launch(width: number): Promise<Firefox> {
    const profile = tempFolder();
    const lines = Object.entries(preferences).map(([name, value]) => `user_pref("${name}", ${value});\n`);
    writeFileSync(join(profile, "user.js"), lines.join(""));
    const child = spawn(firefoxPath!, ["--headless", "--profile", profile, "--remote-debugging-port", "0"], {
      env: { ...process.env, HOME: profile },
      stdio: ["ignore", "ignore", "pipe"],
    });
    const closed = once(child, "close");
    atEnd(async () => {
      child.kill();
      await inTime(closed, "Firefox ends");
    });
    let output = "";
    child.stderr.on("data", (chunk) => {
      output += chunk;
    });
    const address = () => /BiDi listening on (ws:\S+)\n/.exec(output)?.[1];
    await until(
      () => address() !== undefined,
      () => `Firefox listens: ${output}`,
    );
    const socket = new WebSocket(`${address()}/session`);
    await inTime(once(socket, "open"), "Firefox accepts a connection");
    const firefox = new Firefox(socket);
    await firefox.send("session.new", { capabilities: {} });
    await firefox.send("session.subscribe", { events: ["log.entryAdded"] });
    firefox.#context = (await firefox.send<{ context: string }>("browsingContext.create", { type: "tab" })).context;
    await firefox.send("browsingContext.setViewport", { context: firefox.#context, viewport: { width, height: 800 } });
    return firefox;
  }

  private constructor(socket: WebSocket) {
    this.#socket = socket;
    socket.addEventListener("message", ({ data }) => {
      const { type, id, result, message, params } = JSON.parse(data);
      if (type === "success") this.#replies.get(id)!.resolve(result);
      else if (type === "error") this.#replies.get(id)!.reject(new Error(message));
      else if (params.level === "error") this.complaints.push(params.text);
    });
  }

  /** Sends a command of the protocol, and resolves with its result. */
  send<Result>(method: string, params: object): Promise<Result> {
    const id = this.#replies.size;
    const reply = Promise.withResolvers<unknown>();
    this.#replies.set(id, reply);
    this.#socket.send(JSON.stringify({ id, method, params }));
    return inTime(reply.promise as Promise<Result>, `Firefox answers ${method}`);
  }

  async goto(url: string): Promise<void> {
    await this.send("browsingContext.navigate", { context: this.#context, url, wait: "complete" });
  }

  /** The value of an expression in the page. It must survive JSON, and undefined becomes null. */
  async evaluate<Value>(expression: string): Promise<Value> {
    const { result, exceptionDetails } = await this.send<Evaluated>("script.evaluate", {
      expression: `JSON.stringify((${expression}) ?? null)`,
      target: { context: this.#context },
      awaitPromise: false,
    });
    if (exceptionDetails !== undefined) throw new Error(exceptionDetails.text);
    return JSON.parse(result.value);
  }

  /** The text of the first element that matches, or null. */
  text(selector: string): Promise<string | null> {
    return this.evaluate(`document.querySelector(${JSON.stringify(selector)})?.textContent`);
  }

  /**
   * Presses the mouse button on an element, as soon as that exists, and moves the mouse along it.
   *
   * @param shares - the places that the mouse visits, from 0 at the element's left edge to 1 at its right edge
   */
  async hold(selector: string, ...shares: readonly number[]): Promise<void> {
    await until(async () => (await this.text(selector)) !== null, `the page has ${selector}`);
    const element = `document.querySelector(${JSON.stringify(selector)})`;
    const box = await this.evaluate<Record<"x" | "y" | "width" | "height", number>>(
      `${element}.scrollIntoView({ block: "center" }), ${element}.getBoundingClientRect()`,
    );
    const [first, ...others] = shares.map((share) => ({
      type: "pointerMove",
      x: Math.round(box.x + share * box.width),
      y: Math.round(box.y + box.height / 2),
    }));
    await this.#act("pointer", [first!, { type: "pointerDown", button: 0 }, ...others]);
  }

  async release(): Promise<void> {
    await this.#act("pointer", [{ type: "pointerUp", button: 0 }]);
  }

  /** Clicks near the left edge, where a number field has no arrows. */
  async click(selector: string): Promise<void> {
    await this.hold(selector, 0.3);
    await this.release();
  }

  async type(text: string): Promise<void> {
    await this.#act(
      "key",
      [...text].flatMap((value) => ["keyDown", "keyUp"].map((type) => ({ type, value }))),
    );
  }

  async #act(type: "pointer" | "key", actions: readonly object[]): Promise<void> {
    await this.send("input.performActions", { context: this.#context, actions: [{ type, id: type, actions }] });
  }
}
