/** A process with all adapters on one peer. Tests bundle it with other versions of the libraries, or of Hearsay. */
import { createHash } from "node:crypto";
import cron from "node-cron";
import { lastValueFrom, of, toArray } from "rxjs";
import { Server } from "socket.io";
import { createPeer } from "../../../src/index.ts";
import { ClientHearsay, ServerHearsay } from "../../../src/integrations/adapters/nestjs.ts";
import { HearsayRunCoordinator } from "../../../src/integrations/adapters/node-cron.ts";
import { createAdapter } from "../../../src/integrations/adapters/socket.io.ts";
import { libraries, libraryNames } from "./libraries.ts";

/** A test's command: send a string of the given size through a library, or make Socket.IO and NestJS requests. */
export type Order = { readonly library: string; readonly label: string; readonly bytes: number } | "request";

const [name, ...peers] = process.argv.slice(2);
const say = (line: string): void => void process.send!(line);
const summary = (text: string): string => `${text.split(" ", 1)} ${createHash("sha1").update(text).digest("hex")}`;
process.on("disconnect", () => process.exit());
process.on("warning", (warning) => warning.name === "HearsayWarning" && say(`warning ${warning.message}`));

const peer = await createPeer({ peers, listen: { host: "127.0.0.1" } });
const members = new Map(
  await Promise.all(
    libraryNames.map(async (library) => {
      const member = await libraries[library](peer, (text) => say(`heard ${library} ${summary(text)}`));
      return [library as string, member] as const;
    }),
  ),
);

const asker = new Server({ adapter: createAdapter(peer, { requestsTimeout: 60_000 }) });
const server = new ServerHearsay({ peer });
server.addHandler(`count ${name}`, async () => of(1, 2, 3));
await new Promise((resolve) => server.listen(resolve));

cron.setRunCoordinator(new HearsayRunCoordinator(peer));
const task = cron.schedule("* * * * * *", ({ date }) => say(`run ${+date} ran`), { name: "tick", distributed: true });
task.on("execution:skipped", ({ date, reason }) => say(`run ${+date} ${reason}`));

process.on("message", async (order: Order) => {
  if (order === "request") {
    say(`sockets ${(await asker.fetchSockets()).length}`);
    const replies = new ClientHearsay({ peer }).send(`count ${name === "one" ? "other" : "one"}`, {});
    return say(`replies ${await lastValueFrom(replies.pipe(toArray()))}`);
  }
  const text = `${order.label} `.padEnd(order.bytes, "0123456789abcdefghijk");
  say(`sent ${order.library} ${summary(text)}`);
  await members.get(order.library)!.send(text);
});
say(`address ${peer.address}`);
