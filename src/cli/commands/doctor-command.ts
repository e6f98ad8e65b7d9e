/** The flags and the help of `hearsay doctor`. */

import { Command, Option } from "commander";
import { lazyAction } from "../action.js";
import { contactOptions, secondsOption } from "../options/flags.js";
import { portValue } from "../options/values.js";

/** `hearsay doctor`. */
export function doctorCommand(): Command {
  return contactOptions(
    new Command("doctor")
      .summary("find out why a service can't join its network, and what to do")
      .description(
        "Checks the settings of a service: names, reach in both directions, secret or certificate, network name, versions and " +
          "clocks. Run it on the service's machine or in its container, with its variables and flags. The service may be running.",
      ),
  )
    .addOption(new Option("--port <number>", "port of the service; the command never takes it").argParser(portValue))
    .option("--identity <file>", "identity file of the service; it is only read")
    .option(
      "--env-file <file>",
      "file with the service's variables, one NAME=value per line; the shell's are then not used",
    )
    .addOption(secondsOption("--timeout <time>", "longest wait for each name, address and answer", 3))
    .addHelpText("after", doctorExamples)
    .action(lazyAction(async () => (await import("./doctor/run-doctor.js")).runDoctor));
}

const doctorExamples = `
Examples:
  hearsay doctor                                reads the variables HEARSAY_*
  hearsay doctor --env-file /etc/hearsay/environment --secret-file secret.txt --port 7946
  hearsay doctor --json | jq 'select(.status == "problem")'`;
