/** The flags and the help of `hearsay queue` and its subcommands. */
import { Argument, Command, InvalidArgumentError, Option } from "commander";
import { lazyAction } from "../action.ts";
import {
  contactOptions,
  day,
  httpOption,
  logLevelOption,
  metricsTokenOption,
  portOption,
  presetOption,
  secondsOption,
  serviceOption,
  tokenOption,
} from "../options/flags.ts";
import { countValue, durationValue, tagValues } from "../options/values.ts";
import { queueHelp, subcommandHelp } from "./queue-help.ts";
import { recoverCommand, visitingCommand, withSubcommands } from "./stored-commands.ts";

const inspect = () => import("./queue/inspect.ts");
const browse = () => import("./queue/browse.ts");
const change = () => import("./queue/change.ts");
const positive = countValue(1, 1e12);

/** Defines `hearsay queue` with all its subcommands. Each loads its code from `queue/` only when it runs. */
export function queueCommand(): Command {
  const commands = [
    clientCommand("list", "list the queues that have a replica or a worker").action(
      lazyAction(async () => (await inspect()).runList),
    ),
    namedCommand("status", "print a queue's job counts, oldest job, replicas, voters and settings")
      .alias("counts")
      .action(lazyAction(async () => (await inspect()).runStatus)),
    addCommand(),
    stateCommand("jobs", "list or count the jobs in one state")
      .option("--limit <count>", "print at most this many jobs (default: all)", positive)
      .addOption(new Option("--count", "print only their number").conflicts("limit"))
      .action(lazyAction(async () => (await browse()).runJobList)),
    namedCommand("show", "print one job with its options, last error, worker, progress, result and log")
      .argument("<job>", "key or id of the job")
      .action(lazyAction(async () => (await browse()).runShow)),
    namedCommand("schedules", "list the schedules with their next runs, also BullMQ's job schedulers").action(
      lazyAction(async () => (await browse()).runSchedules),
    ),
    scheduleCommand("run-schedule", "add an extra run of a schedule, and print its id").action(
      lazyAction(async () => (await change()).runExtraRun),
    ),
    scheduleCommand("unschedule", "delete a schedule and its next run, until the application sets it again").action(
      lazyAction(async () => (await change()).runUnschedule),
    ),
    namedCommand("failed", "list the failed jobs with their last errors, oldest first")
      .option("--limit <count>", "print at most this many jobs (default: all)", positive)
      .option("--doubtful", "list the doubtful jobs instead, which may be duplicates or already have run")
      .action(lazyAction(async () => (await inspect()).runFailed)),
    jobsCommand("retry", "give failed jobs all their attempts again"),
    namedCommand("promote", "run delayed or waiting jobs now, ahead of the others of their priority")
      .argument("<ids...>", "keys or ids of the jobs")
      .action(lazyAction(async () => (await change()).runJobs.bind(undefined, "promote"))),
    namedCommand("update", "replace the payload of a job, for its next attempts")
      .argument("<job>", "key or id of the job")
      .argument("<text>", "the new payload, or - to read it from standard input")
      .action(lazyAction(async () => (await change()).runUpdate)),
    jobsCommand("remove", "delete jobs in any state"),
    stateCommand("purge", "delete the jobs in one state, and print their number")
      .option(
        "--older-than <time>",
        "only jobs that finished, or else were added, this long ago (default: all)",
        durationValue(0, 3_650 * day),
      )
      .option("--limit <count>", "delete at most this many jobs (default: all)", positive)
      .action(lazyAction(async () => (await import("./queue/run-purge.ts")).runPurge)),
    namedCommand("delete", "delete a queue without workers, with all its jobs, schedules and settings")
      .option("--yes", "do not ask for confirmation")
      .action(lazyAction(async () => (await import("./queue/run-delete.ts")).runDelete)),
    namedCommand("pause", "stop giving jobs to workers; new jobs are still accepted").action(
      lazyAction(async () => (await change()).runPause.bind(undefined, "pause")),
    ),
    namedCommand("resume", "resume a paused queue").action(
      lazyAction(async () => (await change()).runPause.bind(undefined, "resume")),
    ),
    namedCommand("export", "write all jobs, settings and schedules as JSON Lines")
      .argument("[file]", "file to write, or - for standard output (default: -)")
      .option("--allow-incomplete", "export although replicas that are out of reach may have other jobs")
      .action(lazyAction(async () => (await import("./queue/run-export.ts")).runExport)),
    namedCommand("import", "add the jobs of an export; repeating it adds no job twice")
      .argument("[file]", "file to read, or - for standard input (default: -)")
      .option("--new-ids", "give the jobs new ids, to restore jobs that this queue has completed or removed")
      .option("--allow-incomplete", "accept an export that is cut off, or from which jobs were deleted")
      .action(lazyAction(async () => (await import("./queue/run-import.ts")).runImport)),
    recoverCommand("queue", "all queues and stores that wait for their voters").action(
      lazyAction(async () => (await import("./queue/run-recover.ts")).runRecover),
    ),
    retireCommand(),
    replicaCommand(),
  ];
  const queue = new Command("queue")
    .summary("inspect and manage durable job queues, or run a replica")
    .description("Inspects and manages the queues that programs open with hearsay/queue.")
    .helpCommand(false)
    .addHelpText("after", queueHelp);
  return withSubcommands(queue, commands, subcommandHelp);
}

function clientCommand(name: string, summary: string): Command {
  return visitingCommand(name, summary, "queue");
}

function namedCommand(name: string, summary: string): Command {
  return clientCommand(name, summary).argument("<queue>", "name of the queue; BullMQ's queue mail is bull:mail");
}

function stateCommand(name: string, summary: string): Command {
  const states = ["waiting", "delayed", "running", "completed", "failed", "doubtful"];
  return namedCommand(name, summary).addArgument(new Argument("<state>", "state of the jobs").choices(states));
}

function scheduleCommand(name: string, summary: string): Command {
  return namedCommand(name, summary).argument("<schedule>", "name of the schedule");
}

function addCommand(): Command {
  return namedCommand("add", "add a job, and print its id once the replicas have it")
    .argument("[text]", "payload of the job, or - to read it from standard input (default: empty)")
    .option(
      "--key <key>",
      "name the job for other commands, and add nothing while a job with this key is stored (default: none)",
    )
    .option("--name <name>", "add a BullMQ job with this name, whose payload must be JSON (default: a native job)")
    .option("--delay <time>", "earliest start, from now (default: at once)", durationValue(0, 3_650 * day))
    .option("--priority <number>", "the lowest number starts first (default: 0)", priorityValue)
    .option(
      "--dedupe-key <key>",
      "add nothing while a job with this key is waiting, delayed or running (default: none)",
    )
    .option("--group <name>", "run it only after the earlier jobs of this group have finished (default: none)")
    .option("--attempts <count>", "maximum number of attempts (default: 20)", countValue(1, 1_000_000))
    .option("--backoff <time>", "delay before the first retry (default: 1s)", durationValue(1, day))
    .option("--max-backoff <time>", "longest delay between attempts (default: 1m)", durationValue(1, day))
    .option("--attempt-timeout <time>", "timeout of each attempt (default: no limit)", durationValue(1, day))
    .action(lazyAction(async () => (await change()).runAdd));
}

function jobsCommand(name: "retry" | "remove", summary: string): Command {
  return namedCommand(name, summary)
    .argument("[ids...]", "keys or ids of the jobs (default: none, which needs --all-failed or --all-doubtful)")
    .option("--all-failed", `${name} all failed jobs`)
    .option("--all-doubtful", `${name} all doubtful jobs, which may be duplicates or already have run`)
    .action(lazyAction(async () => (await change()).runJobs.bind(undefined, name)));
}

function retireCommand(): Command {
  return contactOptions(new Command("retire"))
    .summary("move a data directory's vote to another machine, so that it can be stopped")
    .description(
      "Moves the vote of this machine's data directory to another machine, which gets all its queues and stores, and returns when its processes can be stopped. The directory stays retiring across restarts, until you undo it.",
    )
    .option("--undo", "let the directory vote again")
    .addOption(portOption())
    .addOption(secondsOption("--timeout <time>", "timeout for moving the vote", 300))
    .action(lazyAction(async () => (await import("./queue/run-retire.ts")).runRetire));
}

function replicaCommand(): Command {
  return contactOptions(new Command("replica"))
    .summary("run a dedicated replica, which stores jobs and keys, and runs no job")
    .description(
      "Keeps these queues and stores in a data directory, until you stop it. " +
        "On SIGTERM or Ctrl-C, it hands them over first.",
    )
    .argument("[queues...]", "names of the queues (default: none, which needs --store)")
    .option(
      "--store <name>",
      "name of a key-value store to keep; can be repeated (default: none)",
      (name, others: string[] = []) => [...others, name],
    )
    .option("--memory", "keep the jobs in memory instead, where they end with the last replica")
    .addOption(portOption())
    .addOption(serviceOption())
    .option(
      "--adopt-from <network>",
      "accept files that were written in this other network, after renaming it (default: none)",
    )
    .option("--copies <count>", "replicas that must have a job before it is accepted (default: 2)", positive)
    .option(
      "--max-jobs <count>",
      "limit for the stored jobs of each queue, including failed ones (default: what fits on the disks, or 100000 with --memory)",
      positive,
    )
    .option(
      "--max-bytes <count>",
      "limit for the size of each queue or store (default: what fits on the disks, or 67108864 with --memory)",
      positive,
    )
    .addOption(
      secondsOption(
        "--drain-timeout <time>",
        "timeout for the handover at shutdown; keep it below your supervisor's grace period",
        25,
      ),
    )
    .option("--tag <name=value>", "tag that other peers can see, such as name=store-1; can be repeated", tagValues)
    .addOption(presetOption())
    .addOption(logLevelOption())
    .addOption(httpOption("no dashboard"))
    .addOption(tokenOption())
    .addOption(metricsTokenOption())
    .action(lazyAction(async () => (await import("./queue/run-replica.ts")).runReplica));
}

function priorityValue(text: string): number {
  const priority = Number(text);
  if (/^-?\d+$/.test(text) && priority === (priority | 0)) return priority;
  throw new InvalidArgumentError("A priority is a 32-bit integer.");
}
