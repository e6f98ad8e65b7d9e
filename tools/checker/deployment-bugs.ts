/** The planted bugs of deployments. Each drops one rule of the code that joins Raft, the storage and the services. */
import type { Guarantee } from "./common/checks/violation.ts";
import type { Plan } from "./common/plan.ts";
import type { Edit } from "./edits.ts";
import { isMachinePlan, type MachinePlan } from "./machines/plan.ts";

function bug(violates: Guarantee, foundBy: number, file: string, from: string, to: string, ...more: Edit[]) {
  return {
    workload: "keys" as const,
    violates,
    foundBy,
    edits: [{ file: `src/durable/${file}.ts`, from, to }, ...more],
  };
}

/** The plans of machines that have this word in an operation. */
function having(word: RegExp, fits = (_plan: MachinePlan): boolean => true): (plan: Plan) => boolean {
  return (plan) => isMachinePlan(plan) && fits(plan) && word.test(JSON.stringify(plan.operations));
}

const driver = "deployment/raft-driver";
const powerFails = /crash-loop|"reboot".*power-loss/;

/** The bugs, by their names for `--plant`. `planted-bugs.ts` explains the fields. */
export const deploymentBugs = {
  // A leader answers a read without asking whether it still leads, and still holds its files.
  "unchecked-read": {
    ...bug("like a single server", 136, driver, "this.#newReads.push(done);", "done();"),
    needs: having(/failover/, ({ machines }) => machines >= 3),
  },
  "acknowledged-before-sync": {
    ...bug(
      "like a single server",
      227,
      driver,
      "    storage.sync((error) =>\n      this.#later(",
      "    storage.write();\n    ((done) => done(undefined))((error) =>\n      this.#later(",
    ),
    needs: having(powerFails),
  },
  "lazy-set": {
    ...bug("like a single server", 277, driver, "changes.every(({ isLazy }) => isLazy)", "true"),
    needs: having(/power-loss|crash-loop/, ({ machines }) => machines === 1),
  },
  // A resend finds no session, and runs again.
  "lost-session": bug(
    "like a single server",
    4,
    "deployment/replicated-state",
    "sessionOf: (client) => sessions.get(client)",
    "sessionOf: () => undefined",
  ),
  // A standby forgets its deployment in a restart, and begins another although some of its peers have not answered.
  "second-deployment": {
    ...bug("keys are never merged", 821, "engine/first-start", "if (unanswered.length > 0)", "if (false)", {
      file: "src/durable/deployment/replica-files.ts",
      from: "storage.label === undefined ? {",
      to: "storage.log.lastIndex === 0 ? {",
    }),
    needs: having(/"reboot","gapMs":[18]000/, ({ machines }) => machines > 3),
  },
  // A replica stores the time of its own clock. No call shows that.
  "own-time-in-a-row": {
    ...bug(
      "copies are equal",
      1,
      "deployment/replicated-state",
      "sessions.set(client, session, now)",
      "sessions.set(client, session, now + Number(decoded === undefined))",
    ),
    needs: having(/./, ({ machines }) => machines > 1),
  },
  heartbeats: {
    ...bug(
      "idle is silent",
      1,
      "deployment/replica",
      "    mustHold(running.storage);",
      "    running.driver.raft.doubt();",
    ),
    needs: having(/./, ({ machines }) => machines > 1),
  },
  "unbounded-store": {
    ...bug("limits hold", 35, "deployment/resources", "const resourceShare = 0.75;", "const resourceShare = 4;"),
    needs: having(/"fill"/),
  },
};
