import { expect, test, vi } from "vitest";
import { factoryOf } from "../../../src/integrations/bullmq/factory.ts";
import { leasesOn } from "../../../src/integrations/bullmq/lease.ts";

test("the last release secures the queues, even after a backend was refused", async () => {
  const queues = { peer: {}, hooks: { peer: () => ({ isObserver: true }) }, secure: vi.fn() };
  const acquire = leasesOn(queues);
  const last = acquire();
  const factory = factoryOf("hearsay/bullmq", acquire);
  expect(() => factory("mail", { connection: {} }, { withBlockingConnection: true })).toThrow("an observer");
  await last.release(false);
  expect(queues.secure).toHaveBeenCalledOnce();
});
