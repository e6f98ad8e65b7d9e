import { BaseSequencer, type TestSpecification } from "vitest/node";

/** The path prefixes of the slowest files in test/. They affect only the order. */
const longFiles = [
  "environments/upgrade.",
  "system/smoke/upgrade.",
  "system/smoke/data-directory.",
  "system/smoke/queues-page.",
  "integrations/bullmq/register.",
  "deploy/containers.",
  "deploy/examples.",
  "deploy/image.",
  "environments/package.",
  "interop/",
  "peer/net/guarantees/",
  "peer/net/nat.",
  "peer/net/security/rollout.",
  "data-directory/kills.",
  "sim/scenario/swarm",
  "tools/checker/",
  "tools/lab/",
  "protocol/classic/bridge.",
  "protocol/classic/overlay.",
  "released/voters.",
  "durable/queue/placement/handover.",
  "durable/queue/placement/seats.",
];

const isLong = ({ moduleId }: TestSpecification) => longFiles.some((path) => moduleId.includes(`/test/${path}`));

/**
 * A long file that starts last leaves the other workers idle. In a fresh clone Vitest knows no times and starts the
 * largest files first, but many long tests are a few lines that call a shared scenario. Projects stay in
 * their order, because a worker is only reused by the next file of the same project.
 */
export class LongFilesFirst extends BaseSequencer {
  override async sort(files: TestSpecification[]): Promise<TestSpecification[]> {
    return (await super.sort(files)).sort(
      (one, other) => one.project.name.localeCompare(other.project.name) || Number(isLong(other)) - Number(isLong(one)),
    );
  }
}
