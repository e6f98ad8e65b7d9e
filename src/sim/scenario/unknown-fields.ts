/** Rejects misspelled fields in scenarios that are built in code. Scenario files have a strict schema instead. */
import { checkNames, checkPlainNames, checkTunables, type Known } from "../../peer/api/options/option-names.ts";
import { peerDefaults } from "../../protocol/core/config.ts";
import type { Bandwidth, Fault, LatencyModel, NetworkModel, Scenario, Workload } from "./model.ts";

const scenarioFields: Known<Scenario> = {
  name: true,
  randomSeed: true,
  peers: true,
  seeds: true,
  joinEveryMs: true,
  forMs: true,
  calmMs: true,
  network: true,
  processors: true,
  workload: true,
  config: true,
  steps: true,
};
const networkFields: Known<NetworkModel> = {
  latency: true,
  lossRate: true,
  bandwidth: true,
  undialableShare: true,
};
const workloadFields: Known<Workload> = {
  everyMs: true,
  bytes: true,
  from: true,
  messagesMax: true,
  atOnceMax: true,
  shareEveryMs: true,
  unretainedEveryMs: true,
};
const bandwidthFields: Known<Bandwidth> = { linkBytesPerS: true, peerBytesPerS: true };

/** The fields of each member of a tagged union, without the tag. */
type FieldsByTag<Union extends Record<Tag, string>, Tag extends string> = {
  readonly [Member in Union as Member[Tag]]: Known<Omit<Member, Tag>>;
};

const latencyFields: FieldsByTag<LatencyModel, "kind"> = {
  constant: { ms: true },
  uniform: { minMs: true, maxMs: true },
  normal: { meanMs: true, deviationMs: true },
  "log-normal": { medianMs: true, sigma: true },
  regions: { ms: true },
};

const faultFields: FieldsByTag<Fault, "do"> = {
  crash: { who: true },
  restart: { count: true, identity: true, address: true, clockBackMs: true },
  freeze: { who: true, forMs: true },
  suspend: { who: true, forMs: true },
  slow: { who: true, msPerInput: true, forMs: true },
  overload: { who: true, programs: true, forMs: true },
  jump: { who: true, byMs: true },
  partition: { who: true, forMs: true },
  cut: { from: true, to: true },
  heal: {},
  clog: { who: true, to: true, forMs: true },
  loss: { rate: true, to: true, forMs: true },
  latency: { latency: true, forMs: true },
  bandwidth: { who: true, forMs: true, ...bandwidthFields },
  reset: { who: true },
  redial: { who: true },
  join: { count: true },
  leave: { who: true },
  publish: { who: true, messages: true, bytes: true },
  tag: { who: true },
  corrupt: { who: true, misdeed: true },
};

/** Throws for an unknown field at any depth. `processors` has a check of its own. */
export function checkFields(scenario: Scenario): void {
  const { network, workload, config, steps } = scenario;
  checkNames(scenario, scenarioFields);
  checkNames(network, networkFields, "network");
  checkPlainNames(network.bandwidth, bandwidthFields, "network.bandwidth");
  checkNames(workload, workloadFields, "workload");
  checkLatency(network.latency, "network.latency");
  checkTunables(config, peerDefaults);
  for (const [index, step] of steps.entries()) {
    const path = `steps[${index}]`;
    checkNames(step, { do: true, atMs: true, ...faultFields[step.do] }, path);
    if (step.do === "latency") checkLatency(step.latency, `${path}.latency`);
    for (const name of ["who", "from", "to"]) {
      checkPlainNames(Reflect.get(step, name), { count: true, share: true, peers: true }, `${path}.${name}`);
    }
  }
}

function checkLatency(model: LatencyModel, path: string): void {
  checkNames(model, { kind: true, ...latencyFields[model.kind] }, path);
}
