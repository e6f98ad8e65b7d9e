/** Runs an experiment in a thread, and sends each row to the main thread, which stays free to handle Ctrl-C. */
import { workerData as given, parentPort } from "node:worker_threads";
import type { ExperimentOptions } from "./experiments/experiment.ts";
import { experimentNamed } from "./experiments/registry.ts";
import type { ExperimentRow } from "./experiments/rows.ts";

/** The input of the thread. */
export interface ExperimentTask {
  readonly name: string;
  readonly options: ExperimentOptions;
}

/** A message of the thread. */
export type ExperimentNews = { readonly row: ExperimentRow } | { readonly progress: string };

const { name, options } = given as ExperimentTask;
const tell = (news: ExperimentNews) => parentPort!.postMessage(news);
for (const row of experimentNamed(name)!.measure(options, (progress) => tell({ progress }))) tell({ row });
