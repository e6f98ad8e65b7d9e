/** `hearsay peer`: runs a peer with Hearsay's own protocol until it is stopped. */

import { setTimeout as sleep } from "node:timers/promises";
import { HearsayError } from "../../../../peer/api/errors.ts";
import type { Peer } from "../../../../peer/api/peer.ts";
import type { Subscription } from "../../../../peer/api/subscribe/subscription.ts";
import { journalOf } from "../../../../peer/observe/peer-journal.ts";
import { environment, listenPlace } from "../../../../runtime/environment.ts";
import { given } from "../../../../runtime/option-checks.ts";
import { exitFine } from "../../exit-codes.ts";
import { contactsText, readContacts } from "../../options/contacts.ts";
import { endpointSettings, openEndpoint, printEndpoint } from "../../options/http-options.ts";
import { eventFields, printNewDirectory, startNative } from "../../options/native-start.ts";
import { printSecurity } from "../../options/security.ts";
import { printedLog } from "../../terminal/log-print.ts";
import { messageFields, messageLine } from "../../terminal/message-print.ts";
import { type Output, withProgress } from "../../terminal/output.ts";
import { takeTerminal } from "../../terminal/shutdown-signal.ts";
import { chatLines, StandardInput } from "../../terminal/standard-input.ts";
import type { PeerCommandOptions } from "./peer-options.ts";
import { prepareRedis } from "./redis-port.ts";

const chatTopic = "chat";
const demoTopic = "demo";
const everyDefaultMs = 5_000;

/** Runs a peer until it is stopped. Resolves with the exit code. */
export async function runNativePeer(options: PeerCommandOptions): Promise<number> {
  const { output, shutdown } = takeTerminal(options, "server");
  const place = await endpointSettings(options);
  const openRedis = await prepareRedis(options);
  const contacts = await readContacts(options);
  const { advertise = environment.advertise, service = environment.service } = options;
  const { stableName = options.observer ? undefined : environment.stableName } = options;
  const listen = listenPlace(options);
  const started = await startNative(contacts, { ...options, ...given({ ...listen, advertise, service, stableName }) });
  const { peer } = started;
  const { port } = started.watch;
  const journal = journalOf(peer, { logDir: options.logDir, ...printedLog(output, eventFields, "stderr") });
  await journal.open(`peerlog_${port}.txt`);
  const redis = await openRedis?.(peer, output, (line) => journal.warn(line));
  output.note(`Peer is listening on port ${port}, others reach it at ${peer.address}`);
  output.event("listening", { port, address: peer.address, id: peer.id, network: peer.network });
  printNewDirectory(started, output);
  const isFirst = contacts.seeds.length + contacts.peers.length === 0 && contacts.dataDir === undefined;
  if (isFirst)
    output.note(`No seed or peer is given, so this is the first peer. Others join it with --peer ${peer.address}`);
  printSecurity(output, { ...options, dataDir: contacts.dataDir }, started.watch.secrets);
  const printing = [...topicsOf(options)].map((topic) =>
    print(peer, peer.subscribe(topic, { overflow: "drop-oldest" }), output),
  );
  const joining = withProgress(output, `joining through ${contactsText(contacts)}`, started.join());
  const endpoint = await openEndpoint(place, output, async () => {
    const { peerSubject } = await import("../../../http/peer-subject.ts");
    return peerSubject(started);
  });
  printEndpoint(endpoint, output);
  const input = new StandardInput();
  void joining.then(
    () => publishMessages(peer, input, options, output),
    () => {
      // The race below throws this error.
    },
  );
  await Promise.race([shutdown.requested, joining.then(() => shutdown.requested)]);
  input.close();
  await Promise.all([redis?.close(), endpoint?.close()]);
  await peer.close();
  await journal.close();
  await Promise.all(printing);
  output.event("left");
  return exitFine;
}

function topicsOf({ subscribe = [], chat = false, messages = 0 }: PeerCommandOptions): Set<string> {
  return new Set([...subscribe, ...(chat ? [chatTopic] : []), ...(messages > 0 ? [demoTopic] : [])]);
}

/** Prints the messages of other peers. With `--json`, also those of this peer. */
async function print(peer: Peer, subscription: Subscription, output: Output): Promise<void> {
  for await (const message of subscription) {
    const own = message.origin === peer.id;
    output.event("message", { ...messageFields(message), own });
    if (!own) output.line(messageLine(message, message.topic === chatTopic));
    await output.waitForDrain();
  }
}

async function publishMessages(
  peer: Peer,
  input: StandardInput,
  options: PeerCommandOptions,
  output: Output,
): Promise<void> {
  const { messages = 0, every = everyDefaultMs, chat = false } = options;
  const demo = async () => {
    for (let count = 1; count <= messages; count++) {
      await publishText(peer, demoTopic, `message ${count}`, output);
      await sleep(every);
    }
  };
  const chatting = async () => {
    for await (const line of chatLines(input, output)) await publishText(peer, chatTopic, line, output);
  };
  await Promise.all([demo(), ...(chat ? [chatting()] : [])]);
}

/**
 * Publishes a message, or warns that it can't. Test messages may always be published alone, and are replayed to
 * peers that join later.
 */
async function publishText(peer: Peer, topic: string, text: string, output: Output): Promise<void> {
  try {
    const { id, neighbors } = await peer.publish(topic, text, topic === demoTopic ? { allowAlone: true } : {});
    output.event("published", { id, topic, neighbors });
  } catch (error) {
    if (!(error instanceof HearsayError)) throw error;
    if (error.code === "closed") return;
    output.warning(`the message was not published: ${error.message}`);
    output.event("not-published", { topic, code: error.code });
  }
}
