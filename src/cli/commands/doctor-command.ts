/** The flags and the help of `hearsay doctor`. */

import { Command, Option } from "commander";
import { lazyAction } from "../action.js";
import { contactOptions, secondsOption } from "../options/flags.js";
import { portValue } from "../options/values.js";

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
    .addOption(new Option("--port <number>", "port of the service; this command never binds it").argParser(portValue))
    .option("--identity <file>", "identity file of the service; it is only read")
    .option(
      "--env-file <file>",
      "env file of the service, parsed as by node --env-file; replaces the shell's variables",
    )
    .addOption(secondsOption("--timeout <time>", "timeout for each DNS lookup, connection and response", 3))
    .addHelpText("after", doctorExamples)
    .action(lazyAction(async () => (await import("./doctor/run-doctor.js")).runDoctor));
}

const doctorExamples = `
Examples:
  hearsay doctor                                reads the variables HEARSAY_*
  hearsay doctor --env-file /etc/hearsay/environment --secret-file secret.txt --port 7946
  hearsay doctor --json | jq 'select(.status == "problem")'`;
