/** `hearsay topics`: joins the network for a moment, and lists what its peers do with each topic. */
import { Command } from "commander";
import type { PeerTopics } from "../../../peer/api/topic-survey.ts";
import { isWantedTopic } from "../../../peer/api/topics/topic.ts";
import type { TopicState } from "../../../peer/api/topics/topic-counts.ts";
import { printable } from "../../../peer/observe/format.ts";
import { action } from "../action.ts";
import { exitFine, exitTimeout } from "../exit-codes.ts";
import type { ObserverOptions } from "../observer.ts";
import { contactOptions, portOption, secondsOption } from "../options/flags.ts";
import { topicValue } from "../options/values.ts";
import { withProgress } from "../terminal/output.ts";
import { tableLines } from "../terminal/table.ts";

/** A peer reports no more topics than this. */
const reportedMax = 1_000;

/** The columns of the table, and what each peer adds to them. */
const columns: Readonly<Record<string, (state: TopicState) => number | boolean>> = {
  subscribers: ({ subscriptions }) => subscriptions > 0,
  responders: ({ answers }) => answers,
  workers: ({ works }) => works,
  published: ({ published }) => published,
  handled: ({ handled }) => handled,
  failed: ({ failed }) => failed,
  running: ({ running }) => running,
  waiting: ({ waitingJobs, buffered }) => waitingJobs + buffered,
};

/** Defines `hearsay topics`, which exits with code 8 if a peer does not answer. */
export function topicsCommand(): Command {
  return contactOptions(
    new Command("topics")
      .summary("list the topics of a network, and who serves them")
      .description("Joins the network, asks all peers what they do with each topic, prints a table, and leaves."),
  )
    .argument("[topic]", "only this topic, or with orders/* those that begin with orders/ (default: all)", topicValue)
    .addOption(portOption())
    .addOption(secondsOption("--timeout <time>", "timeout for joining, and then for the answers", 10))
    .addHelpText("after", topicsHelp)
    .action(action(runTopics));
}

async function runTopics(wanted: string | undefined, options: ObserverOptions): Promise<number> {
  const { withObserver } = await import("../observer.ts");
  return withObserver(options, "stopped before all peers had answered", async (peer, output) => {
    const survey = await withProgress(output, "waiting for answers", peer.topics({ timeoutMs: options.timeout }));
    const reports = survey.flatMap(({ peer: other, topics }): PeerTopics[] => {
      if (topics.length >= reportedMax)
        output.warning(`${other.address} reports only its ${reportedMax} busiest topics`);
      return other.isSelf ? [] : [{ peer: other, topics: topics.filter(({ topic }) => isWantedTopic(wanted, topic)) }];
    });
    for (const { peer: other, topics } of reports) {
      for (const state of topics) output.jsonLine({ peer: other.address, id: other.id, ...state });
    }
    const states = reports.flatMap(({ topics }) => topics);
    if (states.length === 0) output.note(wanted === undefined ? "No peer uses a topic" : `No peer uses ${wanted}`);
    else for (const line of tableOf(states)) output.line(line);
    const { missing = [] } = survey;
    for (const { peer: silent, reason, message } of missing) {
      output.warning(`No answer from ${silent.address}: ${message}`);
      output.jsonLine({ peer: silent.address, id: silent.id, missing: reason, message });
    }
    return missing.length === 0 ? exitFine : exitTimeout;
  });
}

function tableOf(states: readonly TopicState[]): string[] {
  const reads = Object.values(columns);
  const sums = new Map<string, number[]>();
  for (const state of states) {
    const before = sums.get(state.topic);
    sums.set(
      state.topic,
      reads.map((read, index) => (before?.[index] ?? 0) + Number(read(state))),
    );
  }
  const rows = [...sums.keys()].sort().map((topic) => [...sums.get(topic)!.map(String), printable(topic)]);
  return tableLines([[...Object.keys(columns), "topic"], ...rows]);
}

const topicsHelp = `
The columns subscribers, responders and workers count peers. published, handled
and failed are the totals of the live peers since each started. waiting counts
jobs that wait for a worker, and messages that wait for a subscriber.

Each peer reports up to 1,000 topics. If one does not answer in time, the
command warns, and the exit code is 8.

Examples:
  hearsay topics --seed 127.0.0.1:5001
  hearsay topics "orders/*" --json | jq 'select(.works) | .peer'`;
