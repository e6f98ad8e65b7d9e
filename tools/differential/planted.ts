/** Faults that `--plant` puts into Hearsay's backend, to show that the comparison notices them. */
import type { BackendFactory, IQueueBackend } from "bullmq";

/** By name, the methods that each fault replaces. */
export const plants: Readonly<Record<string, (real: IQueueBackend) => Partial<IQueueBackend>>> = {
  /** It shows in the queue. */
  "lost-lifo": ({ addJob }) => ({
    addJob: (job, ...rest) => addJob(job.opts.lifo ? { ...job, opts: { ...job.opts, lifo: false } } : job, ...rest),
  }),
  /** It shows only in a result. */
  "wrong-count": ({ getJobSchedulersCount }) => ({
    getJobSchedulersCount: async () => (await getJobSchedulersCount()) + 1,
  }),
  /** It shows only in the events. */
  "repeated-progress": ({ updateProgress }) => ({
    updateProgress: (...args) => updateProgress(...args).then(() => updateProgress(...args)),
  }),
  /** It shows only in flows. */
  "orphaned-children": ({ remove }) => ({ remove: (id) => remove(id, false) }),
  /** It shows only in when the jobs run that a move has added. */
  "late-bulk": ({ addJobs }) => ({
    addJobs: (entries, ...rest) =>
      addJobs(
        entries.map(({ job, ...entry }) => ({
          ...entry,
          job: { ...job, opts: { ...job.opts, delay: 2 * (job.opts.delay ?? 0) } },
        })),
        ...rest,
      ),
  }),
};

/** A factory whose backends have one of the {@link plants}. */
export function planted(factory: BackendFactory, name: string): BackendFactory {
  return function (this: unknown, ...args) {
    const backend = factory.apply(this, args);
    return Object.assign(backend, plants[name]!({ ...backend }));
  };
}
