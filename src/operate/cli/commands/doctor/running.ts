/** Looks at the service's own ports for `hearsay doctor`: whether it runs there, and whether it has joined. */
import { joinAddress, splitAddress } from "../../../../protocol/core/model/address.ts";
import type { Fault, Findings } from "./findings.ts";
import { isAlone, isSeed, type View, viewOf } from "./members.ts";
import { type Answer, reach } from "./reach.ts";
import type { Service } from "./service.ts";

/** Maximum number of ports to dial in a range. Processes take the lowest free ones. */
const portsMax = 16;

/** The processes that run on the service's ports with its settings. */
export async function findRunning(service: Service, findings: Findings): Promise<Answer[]> {
  const { ports, host = "127.0.0.1" } = service;
  if (ports.length === 0) {
    findings.skipped("service", "it has no fixed port, so if it runs, it counts as one of the other peers");
    return [];
  }
  const results = await Promise.all(ports.slice(0, portsMax).map((port) => reach(joinAddress(host, port)!, service)));
  const running = results.flatMap(({ answers }) => answers.slice(0, 1));
  for (const answer of running) {
    const { id, address } = answer.hello.self;
    const what = isSeed(answer) ? "a seed" : `the peer ${id.slice(0, 8)}, which advertises ${address},`;
    findings.ok("service", `${what} runs on port ${splitAddress(answer.address).port}`);
  }
  if (running.length > 0) return running;
  const faults = results.map(({ faults: [first] }) => first!);
  if (faults.some(({ cause }) => cause === "port-closed"))
    findings.ok("service", "it does not run, and its port is free");
  else findings.problem("service", takenFault(faults[0]!));
  return [];
}

function takenFault(fault: Fault): Fault {
  return {
    ...fault,
    text: `on the service's own port: ${fault.text}`,
    remedy:
      "if that is the service, it is frozen or was started with other settings: restart it. Otherwise give the service another port",
  };
}

/** Reports processes that are alone although other peers answer. */
export async function checkJoined(
  running: readonly Answer[],
  others: readonly View[],
  service: Service,
  findings: Findings,
): Promise<void> {
  if (others.length === 0) return;
  for (const view of await Promise.all(running.map((answer) => viewOf(answer, service)))) {
    if (view === undefined || !isAlone(view)) continue;
    findings.problem("service", {
      cause: "not-joined",
      address: view.hello.self.address,
      text: `the service at ${view.hello.self.address} is alone, although ${others[0]!.address} answers`,
      remedy: "unless it has just started, see its log, and check that it was started with these seeds and peers",
    });
  }
}
