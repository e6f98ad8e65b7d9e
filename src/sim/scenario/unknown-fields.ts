/** Warns of misspelled fields in scenarios that are built in code. Scenario files have a strict schema instead. */
import { type OptionNames, warnOfUnknown } from "../../api/options/unknown-options.js";
import type { Bandwidth, Fault, LatencyModel, NetworkModel, Scenario, Workload } from "./model.js";

const scenarioFields: OptionNames<Scenario> = {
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
const networkFields: OptionNames<NetworkModel> = {
  latency: true,
  lossRate: true,
  bandwidth: true,
  undialableShare: true,
};
const workloadFields: OptionNames<Workload> = {
  everyMs: true,
  bytes: true,
  from: true,
  messagesMax: true,
  atOnceMax: true,
  shareEveryMs: true,
  unretainedEveryMs: true,
};
const bandwidthFields: OptionNames<Bandwidth> = { linkBytesPerS: true, peerBytesPerS: true };

/** The fields of each member of a tagged union, without the tag. */
type FieldsByTag<Union extends Record<Tag, string>, Tag extends string> = {
  readonly [Member in Union as Member[Tag]]: OptionNames<Omit<Member, Tag>>;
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

/** Warns once of each unknown field, at any depth. `config` and `processors` have checks of their own. */
export function warnOfUnknownFields(scenario: Scenario): void {
  const { network, workload, steps } = scenario;
  warnOfUnknown("scenario", scenario, scenarioFields);
  warnOfUnknown("scenario.network", network, networkFields);
  warnOfUnknown("scenario.network.bandwidth", network.bandwidth, bandwidthFields);
  warnOfUnknown("scenario.workload", workload, workloadFields);
  warnOfLatency(network.latency);
  for (const step of steps) {
    warnOfUnknown(`the step ${step.do}`, step, { do: true, atMs: true, ...faultFields[step.do] });
    if (step.do === "latency") warnOfLatency(step.latency);
    for (const name of ["who", "from", "to"]) {
      warnOfUnknown(`${step.do}.${name}`, Reflect.get(step, name), { count: true, share: true, peers: true });
    }
  }
}

function warnOfLatency(model: LatencyModel): void {
  warnOfUnknown(`the latency model ${model.kind}`, model, { kind: true, ...latencyFields[model.kind] });
}
