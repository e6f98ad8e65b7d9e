/**
 * Records the requests between the processes of a queue, without times, and with short names for IDs and terms. Those
 * of the catalog are left out.
 */
import { expect, onTestFinished, vi } from "vitest";
import { Group } from "../../../../src/durable/queue/group/group.ts";
import { isCatalog } from "../../../../src/durable/queue/model/catalog-entry.ts";
import { idOf, processOf } from "../../../../src/durable/queue/model/records.ts";

/** Gives each distinct value the next number. */
function numbering(prefix: string) {
  const seen = new Map();
  return (value) => seen.get(value) ?? seen.set(value, `${prefix}${seen.size + 1}`).get(value);
}

/** @param namesByPeer - the name of each process by its peer's ID */
export function transcribe(namesByPeer: ReadonlyMap<string, string>) {
  const lines: string[] = [];
  const jobName = numbering("job");
  const terms = new Set<number>();
  const termName = (term: number) => terms.add(term) && `<${term}>`;
  const spanText = ({ term, position, confirmed }) =>
    term === 0 ? "partial" : `${termName(term)}:${confirmed}/${position}`;
  let isOn = false;

  function recordText(record): string {
    const { type } = record;
    if (type === "history") return `history(${record.spans.map(spanText).join(" ")})`;
    if (type === "mark") return `mark(${spanText(record)})`;
    if (type === "entry") return `entry(${record.name}${record.value === "" ? " deleted" : ""})`;
    if (type === "replicaCount") return `replicas(${record.count})`;
    if (type === "voters")
      return `voters(${record.list.voters.map(({ id }) => namesByPeer.get(processOf(id).id)).join(" ")})`;
    if (type === "pause") return record.isPaused ? "paused" : "unpaused";
    const detail = record.phase ?? record.outcome ?? (type === "attribute" ? record.name : undefined);
    if (record.seq === 0) return `${type}(${detail})`;
    return "seq" in record ? `${type}(${jobName(idOf(record))}${detail ? ` ${detail}` : ""})` : type;
  }

  function requestText({ op, term, commands = [], isPartial, isStandby, records = [] }): string {
    const names = commands.map(({ name, isResent }) => (isResent ? `${name} (resent)` : name));
    const flags = [term && termName(term), isPartial && "(partial)", isStandby && "(standby)"];
    return [op === "commands" ? "" : op, ...names, ...flags, ...records.map(recordText)].filter(Boolean).join(" ");
  }

  function replyText(reply): string {
    if (reply === undefined) return "no reply";
    if (!reply.ok) return reply.votedTerm ? `refused, has voted for ${termName(reply.votedTerm)}` : "refused";
    const results = (reply.results ?? []).map(
      ({ value, refusal }) => refusal ?? (typeof value === "boolean" ? value : "ok"),
    );
    const history = reply.history && recordText({ type: "history", spans: reply.history });
    return (
      [...results.map(String), history, ...(reply.records ?? []).map(recordText)].filter(Boolean).join(" ") || "ok"
    );
  }

  /** A request that is tried again and again gets one line. */
  function write(line: string): void {
    const earlier = lines.findLastIndex((one) => one.replace(/ \(repeatedly\)$/, "") === line);
    const isRetry = /refused|no reply/.test(line) && earlier > lines.findLastIndex((one) => one.startsWith("#"));
    if (isRetry) lines[earlier] = `${line} (repeatedly)`;
    else lines.push(line);
  }

  const { call } = Group.prototype;
  const spy = vi.spyOn(Group.prototype, "call").mockImplementation(async function (this: Group, to, request) {
    const reply = await call.call(this, to, request);
    // This extra step must not let virtual time pass.
    this.schedule.slices.markActive();
    const from = namesByPeer.get(processOf(this.self).id);
    if (isOn && to !== undefined && request.op !== "hello" && !isCatalog(this.queue))
      write(`${`${from} → ${namesByPeer.get(to.id)}`.padEnd(9)} ${requestText(request)}  ⇒  ${replyText(reply)}`);
    return reply;
  });
  onTestFinished(() => spy.mockRestore());

  return {
    /** Adds a heading. The transcript begins with the first one. */
    note(text: string): void {
      lines.push(...(isOn ? [""] : []), `# ${text}`);
      isOn = true;
    },
    /** Compares it with `transcripts/<name>.txt`, which `npx vitest run -u` rewrites. */
    matches(name: string) {
      const inOrder = [...terms].sort((one, other) => one - other);
      const text = lines.join("\n").replace(/<(\d+)>/g, (_, term) => `t${inOrder.indexOf(Number(term)) + 1}`);
      return expect(`${text}\n`).toMatchFileSnapshot(`transcripts/${name}.txt`);
    },
  };
}
