/**
 * The labels of a queue's jobs. `update` replaces a payload, so a job with a key also carries the label of its `add` in
 * a header.
 */
import { type Host, labelOf } from "../common/host.ts";
import { encode, type Label, type Labelled } from "../common/payloads.ts";

/** A payload that names only the call that has written it. */
export function payloadOf(writer: string, bytes = 0): Uint8Array {
  return encode({ id: writer }, Math.max(1, bytes)).payload;
}

/** The payload and headers of a job whose payload may be replaced. */
export function encodeUpdatable(label: Label, bytes: number | undefined): Labelled {
  return { payload: payloadOf(label.id, bytes), headers: { add: JSON.stringify(label) } };
}

/** The label of a job's `add` or `schedule`, and the call that has written its payload. */
export function jobLabelOf(host: Host, job: Labelled): Label & { readonly writer: string } {
  const [own, add] = [labelOf(host, job), job.headers?.add];
  return { ...(add === undefined ? own : JSON.parse(add)), writer: own.id };
}
