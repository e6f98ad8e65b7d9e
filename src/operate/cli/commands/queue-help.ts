/** The notes and examples that follow the options in the help of `hearsay queue`. */

/** For `hearsay queue --help`. */
export const queueHelp = `
Each command has its own --help, and behaves like the queue's method of that
name. Jobs are named by their ids or keys. Only --json prints more than 200
characters of a payload.

With a data directory, the commands also work while the application is stopped,
and add and import create a missing queue. Only import and replica create a
missing directory.

Without a majority of its voters, a queue still answers list, status and export
--allow-incomplete. The other commands say what they wait for, and time out. A
change that has timed out may still take effect.

Examples:
  export HEARSAY_DATA_DIR=/var/lib/shop   # or HEARSAY_SEEDS, or HEARSAY_PEERS
  hearsay queue list
  hearsay queue add mail '{"to":"ann"}' --delay 10m
  hearsay queue jobs mail delayed --limit 10
  hearsay queue show mail order-42
  hearsay queue promote mail order-42
  hearsay queue failed mail --json | jq .error
  hearsay queue retry mail --all-failed
  hearsay queue purge mail completed --older-than 24h`;

/** For the subcommands that need more than their summary, by name. */
export const subcommandHelp: Readonly<Record<string, string>> = {
  add: `
A BullMQ job needs a JSON payload. By default it has {}, one attempt and no
backoff. It takes neither --max-backoff nor --attempt-timeout. Without --name, a
payload that is not JSON is accepted with a warning, and reaches a BullMQ worker
as a string.

After a timeout, the job may still have been added, so use --dedupe-key if you
repeat the command.

Examples:
  hearsay queue add mail '{"to":"ann"}' --delay 10m
  hearsay queue add bull:mail '{"to":"ann"}' --name welcome`,

  delete: `
The command asks for confirmation, so a script must pass --yes. For a dedicated
replica, also remove the name from its command line and restart it.`,

  export: `
The queue keeps running. Each job appears once, even across a failover, in the
state in which it was read. Jobs that are added or completed meanwhile may be
missing.

The file is readable only by its owner, also with "> file". As an argument, it
replaces an existing one only when it is complete. Later releases will keep
reading it.

Without a majority of the voters, the command refuses, because the absent ones
may have newer jobs. Start them, and give the command their secret and peers. If
they are lost, --allow-incomplete exports what is left. To save all queues and
stores as of one moment, use hearsay backup.

Examples:
  hearsay queue export mail /backups/mail.jsonl
  (umask 077; hearsay queue export mail | gzip > /backups/mail.jsonl.gz)`,

  import: `
Run it again if it is interrupted or the queue fills up. It skips the jobs that
the queue has (present), or still remembers as finished. --new-ids duplicates
the jobs that are still there, unless they have a key. A file is checked before
the first job is added. From a pipe, the jobs before a bad line may be added.

Each job is restored with its state, options, progress, result and log. So are
the settings, schedules and deduplication windows (entries) that the queue
lacks, but not its pause or its events.

Jobs count as added at the time of the import, without an added event. A running
job becomes waiting, and gets its attempt back. A job whose key is taken is
skipped (duplicates). Deduplication keys are not checked. A full queue evicts
finished jobs, and skips completed ones that still don't fit (dropped). An
overdue schedule runs once, and also keeps running in the exported queue.

Examples:
  hearsay queue import mail /backups/mail.jsonl
  gunzip < /backups/mail.jsonl.gz | hearsay queue import newsletter`,

  recover: `
A recovery covers the whole deployment, with all its queues and stores, so run
it once. A name only says which deployment. Without one, it is that of the data
directory, or else each deployment that lacks its majority.

It waits 5 s for the missing voters, and refuses if a majority answers at their
last addresses. It then asks for confirmation, so a script must pass --yes. The
survivor with the most recent log becomes the only voter.

Give it the application's peers and secret. On a stopped directory without them,
it can't see the other machines. It then warns, and continues with one copy.

Examples:
  hearsay queue recover mail
  hearsay queue recover --copies 1 --data-dir /var/lib/shop`,

  retire: `
Run it on that machine, with the application's variables. The application may be
running or stopped, and repeating the command is safe. It prints what it waits
for to stderr.

The exit code is 1 if, for 10 s, the deployment has had no majority or no
machine that can take the vote. The directory is then as before. After the
timeout (8) or Ctrl-C (130), it stays retiring: repeat the command, or undo it.

Examples:
  hearsay queue retire --data-dir /var/lib/shop
  hearsay queue retire --data-dir /var/lib/shop --undo`,

  replica: `
Run three on different hosts, with the same --copies and limits, because the
leader's values apply. At shutdown, the exit code is 1 if it could not save all
jobs.

A replica is an observer, so the dashboard reports its crash only if a queue
then lacks copies. Watch it with the alerts in deploy/prometheus-rules.yaml.

Examples:
  export HEARSAY_DATA_DIR=/var/lib/hearsay
  hearsay queue replica mail reports --http 8080
  hearsay queue replica --store app --store shards/rooms`,
};
