/** A call brings all its values or fails, and a shutdown loses nothing. */
import { setTimeout as sleep } from "node:timers/promises";
import { concatMap, from, lastValueFrom, NEVER, of, startWith, tap, toArray } from "rxjs";
import { beforeEach, expect, test } from "vitest";
import type { Peer } from "../../../src/index.ts";
import { ClientHearsay, ServerHearsay } from "../../../src/integrations/adapters/nestjs.ts";
import { linkedPeers } from "../../support/api/loopback.ts";
import { burst, compute } from "./slow-handlers.ts";

let here: Peer;
let there: Peer;
let client: ClientHearsay;
beforeEach(async () => {
  [here, there] = (await linkedPeers(2)) as [Peer, Peer];
  client = new ClientHearsay({ peer: here });
});

/** Starts a server whose handler takes the request `call` and the event `event`. */
async function serve(handle: (data: string) => unknown, peer: Peer = there): Promise<ServerHearsay> {
  const server = new ServerHearsay({ peer, gracefulShutdown: true });
  for (const pattern of ["call", "event"])
    server.addHandler(pattern, async (data) => handle(data), pattern === "event");
  await new Promise((resolve) => server.listen(resolve));
  await expect
    .poll(() =>
      here
        .presence("nestjs/patterns")
        .list()
        .some((entry) => entry.peer.id === peer.id),
    )
    .toBe(true);
  return server;
}

const call = (data = "", onValue: (value: unknown) => void = () => {}) =>
  lastValueFrom(client.send<string>("call", data).pipe(tap<string>(onValue), toArray()));

test("a slow client gets all values of concurrent calls in order, whatever their size", async () => {
  const sizes = [1, 1_000_000, 0, 70_000, 2];
  await serve(() => from(sizes.map((size) => "x".repeat(size))));
  const calls = await Promise.all(Array.from({ length: 20 }, () => call("", () => compute())));
  expect(calls.map((values) => values.map(({ length }) => length))).toEqual(calls.map(() => sizes));
});

test.each([
  ["too large", "x".repeat(2_000_000), /bytes/],
  ["not JSON", 1n, /BigInt/],
])("a value that is %s fails the call, and no later value arrives", async (_why, value, message) => {
  await serve(() => of("first", value, "third", "last"));
  const values: unknown[] = [];
  await expect(call("", (one) => values.push(one))).rejects.toThrow(message);
  expect(values).toEqual(["first"]);
});

test("a call fails if one of its values does not reach the client", async () => {
  await serve(() => of("first", "lost", "last"));
  here.intercept({ handling: ({ message }, next) => (message.text().includes("lost") ? undefined : next()) });
  await expect(call()).rejects.toThrow("1 of its values");
});

test("a request does not overtake the events that the client has awaited", async () => {
  const heard: string[] = [];
  await serve((text) => {
    compute();
    return heard.push(text);
  });
  await Promise.all(burst.map((text) => lastValueFrom(client.emit("event", text))));
  expect(await call()).toEqual([burst.length + 1]);
});

test("a closing client still sends events that were not awaited", async () => {
  const heard: string[] = [];
  const server = await serve((text) => heard.push(text));
  for (const text of burst) client.emit("event", text);
  await client.close();
  await server.close();
  expect(heard).toEqual(burst);
});

test("the only server finishes the requests and events that its peer has received before it closes", async () => {
  const [texts, finished] = [burst.slice(0, 80), [] as string[]];
  const server = await serve(async (text) => {
    compute();
    await sleep(50);
    finished.push(text);
    return text;
  });
  const replies = Promise.all(texts.map((text) => call(text)));
  await Promise.all(texts.map((text) => lastValueFrom(client.emit("event", text))));
  await here.send(there.id, "barrier", "");
  await server.close();
  expect(finished).toHaveLength(2 * texts.length);
  await there.close();
  expect((await replies).flat()).toEqual(texts);
});

test.each(["client", "server"])("a drain of the %s's peer waits for the rest of a stream", async (side) => {
  await serve(() => of(0, 1, 2, 3).pipe(concatMap((value) => sleep(value * 50, value))));
  let drained: Promise<void> | undefined;
  const values = call("", () => {
    drained ??= (side === "client" ? here : there).drain();
  });
  expect(await values).toEqual([0, 1, 2, 3]);
  await drained;
});

test("while a server's peer drains, no request fails: another server takes over", async () => {
  for (const peer of [here, there]) await serve((text) => sleep(20, text), peer);
  let isDrained = false;
  const callers = burst.slice(0, 30).map(async (text) => {
    await sleep(Number(text));
    while (!isDrained) expect(await call(text)).toEqual([text]);
  });
  const drained = sleep(60)
    .then(() => there.drain())
    .finally(() => (isDrained = true));
  await Promise.all([drained, ...callers]);
});

test("a steady flow of events does not keep a drain from ending, and their handlers can read streams", async () => {
  const rows = new ServerHearsay({ peer: here });
  rows.addHandler("rows", async () => of(1, 2, 3));
  rows.listen(() => {});
  const [reader, results] = [new ClientHearsay({ peer: there }), [] as Promise<unknown>[]];
  await serve(() => {
    results.push(sleep(50).then(() => lastValueFrom(reader.send("rows", "").pipe(toArray()))));
    return results.at(-1);
  });
  const timer = setInterval(() => client.emit("event", ""), 10);
  await expect.poll(() => results.length).toBeGreaterThan(10);
  await there.drain().finally(() => clearInterval(timer));
  expect(await Promise.all(results)).toEqual(results.map(() => [1, 2, 3]));
});

test("a job that a drain waits for can still call a server of its own peer", async () => {
  await serve((text) => text, here);
  let drained: Promise<void> | undefined;
  here.work("job", async () => {
    drained = here.drain();
    await sleep(100);
    return (await call("done")).join();
  });
  expect((await there.dispatch("job", "", { attempts: 1 })).text()).toBe("done");
  await drained;
});

test("an endless stream does not fail the drain of its client's peer", async () => {
  await serve(() => NEVER.pipe(startWith("first")));
  let drained: Promise<void> | undefined;
  const values = call("", () => {
    drained = here.drain({ timeoutMs: 1_000 });
  });
  await expect(values).rejects.toThrow("closed");
  await expect(drained).resolves.toBeUndefined();
});
