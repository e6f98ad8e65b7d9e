/** The flags and the help of `hearsay doctor`. */

import { Command, Option } from "commander";
import { lazyAction } from "../action.ts";
import { contactOptions, secondsOption } from "../options/flags.ts";
import { portValue } from "../options/values.ts";

/** Defines `hearsay doctor`. Its flags describe the service that it examines, and not the command's own peer. */
export function doctorCommand(): Command {
  return contactOptions(
    new Command("doctor")
      .summary("diagnose why a service can't join its network")
      .description(
        "Checks the settings of a service: DNS, connectivity in both directions, secret or certificate, identity, network name, versions and " +
          "clocks, and the state of all queues. Run it on the service's machine or in its container, with its variables and flags. The service may be running.",
      ),
  )
    .addOption(
      new Option(
        "--port <number>",
        "port of the service; this command never binds it (default: the variable HEARSAY_LISTEN)",
      ).argParser(portValue),
    )
    .option("--identity <file>", "identity file of the service; it is only read (default: none)")
    .option(
      "--env-file <file>",
      "env file of the service, parsed as by node --env-file; replaces the shell's variables and config.txt (default: none)",
    )
    .addOption(secondsOption("--timeout <time>", "timeout for each DNS lookup, connection and response", 3))
    .addHelpText("after", doctorHelp)
    .action(lazyAction(async () => (await import("./doctor/run-doctor.ts")).runDoctor));
}

const doctorHelp = `
Run it as the service's user. If the service sets options in its code, pass them
as flags. The command joins briefly as an observer, with its own identity and
port, and never connects separate networks.

The exit code is 1 if it finds a problem. A warning does not prevent the service
from working. A check that can't run is marked as skipped, with the reason.

With --env-file, use the service's version of Node.js. Node.js strips quotes,
but Docker does not. If the file does not exist, Node.js itself may exit with
code 9.

The inbound check (way-back) needs a peer on another host. While the service is
stopped, a correctly forwarded port can look unpublished, and cause a warning.
The versions and clocks of seeds are not checked. For a stopped service without
seeds or peers, only the files of its queues are checked, so a voter reports
missing-copies.

Examples:
  hearsay doctor                        # reads the variables HEARSAY_*
  hearsay doctor --env-file /etc/hearsay/environment --port 7946
  hearsay doctor --json | jq 'select(.status == "problem")'
  kubectl exec my-pod -- npx --no hearsay doctor`;
