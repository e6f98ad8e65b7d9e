import "reflect-metadata";
import { type ChildProcess, spawn } from "node:child_process";
import { once } from "node:events";
import { Controller, type INestMicroservice, Module } from "@nestjs/common";
import { NestFactory } from "@nestjs/core";
import {
  type ClientProxy,
  ClientProxyFactory,
  Ctx,
  EventPattern,
  MessagePattern,
  Payload,
  RpcException,
  Transport,
} from "@nestjs/microservices";
import { defer, from, lastValueFrom, NEVER, of, toArray } from "rxjs";
import { afterAll, beforeAll, describe, expect, test, vi } from "vitest";
import { createPeer, createTestNetwork, type Peer } from "../../../src/index.ts";
import {
  ClientHearsay,
  type HearsayContext,
  type HearsayServerOptions,
  hearsayTransport,
  ServerHearsay,
} from "../../../src/integrations/adapters/nestjs.ts";
import { stateOf } from "../../support/api/api-world.ts";
import { linkedPeers } from "../../support/api/loopback.ts";
import { closedAtEnd } from "../../support/cleanup.ts";
import { patienceMs } from "../../support/patience.ts";

/** What controllers have heard: `server event`. */
const heard: string[] = [];

/** A module whose controller says which server it is. Decorators are called, since not every compiler here knows them. */
function moduleOf(name: string) {
  class Calculator {
    sum = (numbers: number[]) => numbers.reduce((a, b) => a + b, 0);
    add(numbers: number[]) {
      return this.sum(numbers);
    }
    async addLater(numbers: number[]) {
      return this.sum(numbers);
    }
    addOnce(numbers: number[]) {
      return of(this.sum(numbers));
    }
    each(numbers: number[]) {
      return from(numbers);
    }
    nothing() {}
    never() {
      heard.push(`${name} never`);
      return NEVER;
    }
    fail() {
      throw new RpcException("not like this");
    }
    where() {
      return name;
    }
    about(_: unknown, context: HearsayContext) {
      return [context.getMessage().origin, context.getMetadata(), context.getChannel()];
    }
    ours() {
      return "ours";
    }
    theirs() {
      return "theirs";
    }
    notified(text: string) {
      heard.push(`${name} ${text}`);
    }
  }
  const methods = ["add", "addLater", "addOnce", "each", "nothing", "never", "fail", "where", "about"] as const;
  const descriptorOf = (method: string) => Object.getOwnPropertyDescriptor(Calculator.prototype, method)!;
  for (const cmd of methods) MessagePattern({ cmd })(Calculator.prototype, cmd, descriptorOf(cmd));
  MessagePattern({ cmd: "bound" }, hearsayTransport)(Calculator.prototype, "ours", descriptorOf("ours"));
  MessagePattern({ cmd: "bound" }, Transport.TCP)(Calculator.prototype, "theirs", descriptorOf("theirs"));
  Payload()(Calculator.prototype, "about", 0);
  Ctx()(Calculator.prototype, "about", 1);
  EventPattern("notification")(Calculator.prototype, "notified", descriptorOf("notified"));
  Controller()(Calculator);
  class AppModule {}
  Module({ controllers: [Calculator] })(AppModule);
  return AppModule;
}

async function startServer(name: string, peer: Peer): Promise<INestMicroservice> {
  const strategy = new ServerHearsay({ peer });
  const app = await NestFactory.createMicroservice(moduleOf(name), { strategy, logger: false });
  await app.listen();
  return app;
}

let peers: Peer[];
let client: ClientHearsay;
const apps: INestMicroservice[] = [];
beforeAll(async () => {
  peers = await linkedPeers(3);
  apps.push(await startServer("one", peers[1]!), await startServer("two", peers[2]!));
  client = new ClientHearsay({ peer: peers[0]! });
  const patterns = peers[0]!.presence("nestjs/patterns");
  await vi.waitUntil(() => new Set(patterns.list().map(({ peer }) => peer.id)).size === 2, patienceMs);
});
afterAll(async () => {
  await client.close();
  await Promise.all(apps.map((app) => app.close()));
});

const ask = (cmd: string, payload: unknown = {}, by: ClientProxy = client) => lastValueFrom(by.send({ cmd }, payload));

describe("a request", () => {
  test("is answered with a value, a promise or an observable of it", async () => {
    for (const cmd of ["add", "addLater", "addOnce"]) expect(await ask(cmd, [1, 2, 3, 4, 5])).toBe(15);
    const sums = Array.from({ length: 10 }, (_, i) => ask("add", [i, 1]));
    expect(await Promise.all(sums)).toEqual([1, 2, 3, 4, 5, 6, 7, 8, 9, 10]);
  });

  test("gets several replies in order, or none", async () => {
    const numbers = Array.from({ length: 20 }, (_, i) => i);
    expect(await lastValueFrom(client.send({ cmd: "each" }, numbers).pipe(toArray()))).toEqual(numbers);
    expect(await lastValueFrom(client.send({ cmd: "nothing" }, {}).pipe(toArray()))).toEqual([]);
  });

  test("fails with the server's error, or if no server answers", async () => {
    await expect(ask("fail")).rejects.toEqual({ status: "error", message: "not like this" });
    await expect(ask("unknown")).rejects.toThrow('there is no server that answers {"cmd":"unknown"}');
    await expect(ask("add", "x".repeat(2_000_000))).rejects.toMatchObject({ code: "too-large" });
  });

  test("is load-balanced across all servers, including one that shares the client's peer", async () => {
    const places = await Promise.all(Array.from({ length: 40 }, () => ask("where")));
    expect(new Set(places)).toEqual(new Set(["one", "two"]));
    const neighbor = new ClientHearsay({ peer: peers[1]! });
    const others = await Promise.all(Array.from({ length: 40 }, () => ask("where", {}, neighbor)));
    expect(new Set(others)).toEqual(new Set(["one", "two"]));
    await neighbor.close();
  });

  test("is not routed to the handlers of another transport", async () => {
    expect(await ask("bound")).toBe("ours");
  });

  test("carries its client's peer id and metadata", async () => {
    const tracing = ClientProxyFactory.create({ customClass: ClientHearsay, options: { peer: peers[0] } });
    tracing.setOnDispatchHook((packet) => {
      packet.metadata = { trace: "7" };
    });
    expect(await ask("about", {}, tracing)).toEqual([peers[0]!.id, { trace: "7" }, '{"cmd":"about"}']);
    await tracing.close();
  });

  test("fails when its client is closed, which can connect again", async () => {
    const other = new ClientHearsay({ peer: peers[0]! });
    const waiting = ask("never", {}, other);
    await expect.poll(() => heard.some((line) => line.endsWith("never"))).toBe(true);
    const failed = expect(waiting).rejects.toThrow("closed before the reply came");
    await other.close();
    await failed;
    expect(await ask("add", [1, 2], other)).toBe(3);
    await other.close();
  });
});

test("an event reaches every server", async () => {
  heard.length = 0;
  await lastValueFrom(client.emit("notification", "hello"), { defaultValue: undefined });
  await lastValueFrom(client.emit("nobody listens", "hello"), { defaultValue: undefined });
  await expect.poll(() => [...heard].sort()).toEqual(["one hello", "two hello"]);
});

test("an event may be larger than a payload, and one that is too large causes a warning", async () => {
  heard.length = 0;
  client.emit("notification", "x".repeat(2_000_000));
  await expect.poll(() => heard.map(({ length }) => length)).toEqual([2_000_004, 2_000_004]);
  const warned = once(process, "warning");
  client.emit("notification", "x".repeat(2 ** 26));
  expect((await warned)[0].message).toContain("67108864");
});

test("servers and clients expose their status, their peer and its events", async () => {
  const states: string[] = [];
  client.status.subscribe((status) => states.push(status));
  apps[0]!.status.subscribe((status: string) => states.push(status));
  expect(states).toEqual(["connected", "connected"]);
  expect(client.unwrap()).toBe(peers[0]);
  expect(apps[0]!.unwrap()).toBe(peers[1]);
  const changed = new Promise((resolve) => client.on("update", ({ peer }) => resolve(peer.tags)));
  peers[1]!.setTags({ color: "green" });
  expect(await changed).toEqual({ color: "green" });
});

test("while a server closes no request fails: the others take over", async () => {
  // As a server that has closed, and whose client has not heard of it yet.
  peers[0]!.presence("nestjs/patterns").track('0 {"cmd":"where"}');
  const closing = apps.pop()!.close();
  const places = await Promise.all(Array.from({ length: 40 }, () => ask("where")));
  await closing;
  expect(places).toContain("one");
  expect(await Promise.all(Array.from({ length: 20 }, () => ask("where")))).toEqual(Array(20).fill("one"));
});

describe("a server", () => {
  const start = async (hello: () => Promise<string>, options: Partial<HearsayServerOptions> = {}) => {
    const server = new ServerHearsay({ peer: peers[1]!, ...options });
    server.addHandler("hello", hello);
    await new Promise((resolve) => server.listen(resolve));
    return server;
  };
  const hello = () => lastValueFrom(client.send<string>("hello", {}));

  test("is found by requests sent during its start, and can share its peer", async () => {
    const early = hello();
    const servers = [await start(async () => "one"), await start(async () => "two")];
    expect(["one", "two"]).toContain(await early);
    const seen = new Set<string>();
    await expect.poll(async () => seen.add(await hello()).size).toBe(2);
    await servers[0]!.close();
    expect(await hello()).toBe("two");
    await servers[1]!.close();
  });

  test("waits before closing for an event's Observable, such as an interceptor returns", async () => {
    const server = new ServerHearsay({ peer: peers[1]!, gracefulShutdown: true });
    let finish: ((value: unknown) => void) | undefined;
    const work = () => new Promise((resolve) => (finish = resolve));
    server.addHandler("order", async () => defer(work), true);
    await new Promise((resolve) => server.listen(resolve));
    client.emit("order", 1);
    await expect.poll(() => finish).toBeDefined();
    const closing = server.close();
    // The server has its own round trip to wait for.
    for (let i = 0; i < 3; i++) await peers[1]!.ask("nothing");
    expect(await stateOf(closing)).toBe("pending");
    finish!(undefined);
    await closing;
  });

  test("finishes running requests before it closes, if configured to", async () => {
    const peer = await createPeer({ peers: [peers[0]!.address] });
    let begin = () => {};
    const begun = new Promise<void>((resolve) => {
      begin = resolve;
    });
    const slow = async () => {
      begin();
      await new Promise((resolve) => setTimeout(resolve, 50));
      return "bye";
    };
    const server = await start(slow, { peer, gracefulShutdown: true });
    const reply = hello();
    await begun;
    await server.close();
    await peer.close();
    expect(await reply).toBe("bye");
  });
});

test("a graceful server refuses the requests that are on their way, before its peer closes", async () => {
  const network = closedAtEnd(await createTestNetwork({ peers: 3 }));
  const [asking, ...serving] = network.peers as [Peer, Peer, Peer];
  const servers = serving.map((peer) => new ServerHearsay({ peer, gracefulShutdown: true }));
  for (const server of servers) {
    server.addHandler("hello", async () => "there");
    server.listen(() => {});
  }
  await network.advance(1_000);
  const caller = new ClientHearsay({ peer: asking });
  const replies = Promise.all(Array.from({ length: 40 }, () => lastValueFrom(caller.send("hello", {}))));
  const closed = servers[0]!.close().then(() => network.until(serving[0].close()));
  // NestJS replies in a later tick, which `until` does not wait for.
  while ((await stateOf(Promise.all([replies, closed]))) === "pending") await network.advance(10);
  expect(await replies).toEqual(Array(40).fill("there"));
});

describe("a killed server", () => {
  const program = `
    import { createPeer } from "hearsay";
    import { ServerHearsay } from "hearsay/nestjs";
    const peer = await createPeer({ peers: [process.argv[1]] });
    const server = new ServerHearsay({ peer });
    server.addHandler("doomed", () => { console.log("asked"); return new Promise(() => {}); });
    server.listen(() => {});`;
  let child: ChildProcess;
  afterAll(() => void child.kill("SIGKILL"));

  test("fails its pending requests, even without a timeout", async () => {
    child = spawn(process.execPath, ["--input-type=module", "--eval", program, peers[0]!.address], {
      stdio: ["ignore", "pipe", "inherit"],
    });
    const patterns = peers[0]!.presence("nestjs/patterns");
    await expect.poll(() => patterns.list().some(({ key }) => key.endsWith(" doomed"))).toBe(true);
    const failed = expect(lastValueFrom(client.send("doomed", {}))).rejects.toThrow("it died before answering");
    await once(child.stdout!, "data");
    child.kill("SIGKILL");
    await failed;
  });
});
