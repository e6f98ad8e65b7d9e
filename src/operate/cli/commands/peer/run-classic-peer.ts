/** `hearsay peer --dialect classic`: runs a peer with the protocol of the original programs until it is stopped. */

import { readSeedsFile } from "../../../../peer/storage/seeds-file.ts";
import { type ClassicPeerEvent, PeerError } from "../../../../protocol/classic/classic-peer-core.ts";
import { classicPeerDefaults } from "../../../../protocol/core/classic.ts";
import { type Address, canonicalIp } from "../../../../protocol/core/model/address.ts";
import { ClassicPeer } from "../../../../runtime/classic-peer.ts";
import { environment, listenPlace } from "../../../../runtime/environment.ts";
import { exitFine } from "../../exit-codes.ts";
import { usageFailure } from "../../failure.ts";
import { printClassicReach } from "../../options/security.ts";
import { printedLog } from "../../terminal/log-print.ts";
import type { Output } from "../../terminal/output.ts";
import { logFolder, startOnTypedPort } from "../../terminal/port-prompt.ts";
import { takeTerminal } from "../../terminal/shutdown-signal.ts";
import { chatLines, StandardInput } from "../../terminal/standard-input.ts";
import type { PeerCommandOptions } from "./peer-options.ts";

const { messages: messagesDefault, messageIntervalMs, probeIntervalMs } = classicPeerDefaults;

/**
 * Runs a peer until it is stopped. Resolves with the exit code.
 *
 * @param argument - the answer to the prompt for the port, if the command line has it
 */
export async function runClassicPeer(argument: string | undefined, options: PeerCommandOptions): Promise<number> {
  const { output, shutdown } = takeTerminal(options, "server");
  const seeds = await seedsOf(options);
  const { advertise = environment.advertise } = options;
  if (advertise !== undefined && canonicalIp(advertise) === undefined) {
    throw usageFailure(
      `a classic peer always advertises the port that it listens on: give --advertise ${advertise} without a port`,
    );
  }
  const input = new StandardInput();
  const place = listenPlace(options);
  const setPort = argument === undefined ? place.port : undefined;
  const isPortTyped = setPort === undefined;
  const log = printedLog(output, peerFields, "stdout");
  const joining = Promise.withResolvers<void>();
  const start = (port: number) =>
    ClassicPeer.start({
      port,
      host: place.host,
      advertiseIp: advertise,
      seeds,
      logDir: logFolder(options, isPortTyped),
      config: {
        probeIntervalMs: options.liveness ?? probeIntervalMs,
        messages: options.messages ?? messagesDefault,
        messageIntervalMs: options.every ?? messageIntervalMs,
      },
      ...log,
      onEvent(event, level) {
        log.onEvent(event, level);
        if (event.type === "joined") joining.resolve();
      },
    });
  const prompt = { owner: "peer", argument, options, input, output, shutdown } as const;
  const peer = await (isPortTyped ? startOnTypedPort(prompt, start) : start(setPort));
  if (peer === undefined) {
    input.close();
    return exitFine;
  }
  output.log(`Peer is listening on port ${peer.port}`);
  output.event("listening", { port: peer.port });
  if (options.insecure !== true) {
    // A user who has set one of these variables expects encryption.
    const unused = ["HEARSAY_SECRET", "HEARSAY_SECRET_FILE", "HEARSAY_TLS_CERT"].find((name) => process.env[name]);
    if (unused !== undefined) output.warning(`the classic dialect is plain text: ${unused} is not used`);
  }
  printClassicReach(output, peer.port, peer.host, { ...options, host: place.host });
  if (options.chat) void joining.promise.then(() => chat(input, peer, output));
  else input.close();
  await shutdown.requested;
  input.close();
  await peer.close();
  output.event("left");
  return exitFine;
}

/** Reads the seeds. A missing list is an error, because a classic peer can join only through seeds. */
async function seedsOf(options: PeerCommandOptions): Promise<readonly Address[]> {
  const { config, seed } = options;
  const named = config === undefined ? (seed ?? environment.seeds) : undefined;
  return named ?? [...new Set([...(await readSeedsFile(config ?? "config.txt")), ...(seed ?? [])])];
}

/** Gossips each line of standard input. Begins after the join: before it, no peer would receive the lines. */
async function chat(input: StandardInput, peer: ClassicPeer, output: Output): Promise<void> {
  for await (const line of chatLines(input, output)) {
    try {
      peer.say(line);
    } catch (error) {
      if (!(error instanceof PeerError)) throw error;
      output.warning(`the line was not published: ${error.message}`);
    }
  }
}

function peerFields(event: ClassicPeerEvent): object {
  const { type: _type, ...fields } = event;
  if ("gossip" in fields) {
    const { gossip, ...rest } = fields;
    return { origin: gossip.origin, body: gossip.body, text: gossip.text, ...rest };
  }
  if ("report" in fields) return { peer: fields.peer, timestamp: fields.report.timestamp };
  if ("request" in fields) return { peer: fields.peer, timestamp: fields.request.timestamp };
  if ("roundTripMs" in fields) return { peer: fields.peer, roundTripMs: fields.roundTripMs };
  return fields;
}
