/** Reports of the whole network, collected by one peer. */
import * as z from "zod";
import { count, milliseconds, name, peerId, peerRefSchema, peerStatus, time } from "./parts.ts";

const shortId = z
  .string()
  .regex(/^[0-9a-f]{12}$/)
  .describe("the first 12 digits of a peer's id");

/** One link, as one of its sides reports it. */
export const overviewLinkSchema = z
  .object({
    to: shortId,
    security: z.enum(["secret", "certificate", "plain"]),
    isEager: z.boolean().describe("true: a broadcast tree in use sends messages on it"),
  })
  .meta({ id: "OverviewLink" });

/** What one peer reports about itself. */
export const overviewReportSchema = z
  .object({
    at: time.describe("time of the report, by the peer's own clock; use it to compute rates"),
    clockAheadMs: z.number().describe("how far its clock is ahead of the observer's; 0 if less than a round trip"),
    version: z.string(),
    delivered: count,
    published: count,
    duplicates: count,
    gaps: count,
    alive: count.describe("number of peers that it considers alive, including itself"),
    loopDelayMs: milliseconds.describe("the longest delay of its event loop in the last five to ten seconds"),
    processorWaitShare: z
      .number()
      .nullable()
      .describe("share of the time since its last report that it waited for a CPU; null if unknown"),
    queuedBytes: count.describe("number of bytes that wait to be sent on its links"),
    links: z.array(overviewLinkSchema),
  })
  .meta({ id: "OverviewReport" });

/** One peer. */
export const overviewPeerSchema = z
  .object({
    id: peerId,
    name,
    address: z.string(),
    status: peerStatus.describe("in the view of the observer"),
    since: time,
    tags: z.record(z.string(), z.string()).describe("its tags, and its zone as `hearsay.zoneName`"),
    port: z
      .enum(["open", "refused", "silent"])
      .nullable()
      .describe(
        "only for suspect and dead peers. open: the machine accepts connections, so the process is stopped; refused: the process has ended; silent: the machine can't be reached",
      ),
    report: overviewReportSchema.nullable().describe("null if it has not answered"),
  })
  .meta({ id: "OverviewPeer" });

/** A peer whose status the other peers disagree about. */
export const disagreementSchema = z
  .object({
    peer: shortId.describe("the peer that others see differently"),
    views: z.array(
      z.object({ status: peerStatus, count, by: z.array(shortId).describe("peers with this view, at most 8") }),
    ),
  })
  .meta({ id: "Disagreement" });

/** A change, merged from the reports of all peers that saw it. */
export const changeSchema = z
  .object({
    type: z
      .enum(["join", "suspect", "alive", "dead", "leave", "unlink", "late"])
      .describe("unlink: its connections broke just before it was suspected; late: its process was stopped or blocked"),
    peer: shortId.describe("the peer that has changed"),
    at: time.describe("when the first peer saw it, by the observer's clock; for late, the end of the pause"),
    by: z.array(shortId).describe("the first five peers that saw it"),
    lastAt: time.describe("when the last peer saw it"),
    count: count.describe("number of peers that saw it"),
    isGone: z.boolean().describe("true: its address refuses connections, so the process has ended"),
    forMs: milliseconds.nullable().describe("for late: how long the pause was"),
  })
  .meta({ id: "Change" });

/** `GET /api/v1/overview`. */
export const overviewSchema = z
  .object({
    at: time,
    observer: peerRefSchema.describe("the peer that asked the others"),
    peers: z.array(overviewPeerSchema),
    disagreements: z.array(disagreementSchema).describe("peers that others see differently; empty if all agree"),
    changes: z.array(changeSchema).describe("the latest 1,000 changes, oldest first"),
  })
  .meta({ id: "Overview" });

/** See {@link overviewPeerSchema}. */
export type OverviewPeer = z.infer<typeof overviewPeerSchema>;
/** See {@link overviewReportSchema}. */
export type OverviewReport = z.infer<typeof overviewReportSchema>;
/** See {@link disagreementSchema}. */
export type Disagreement = z.infer<typeof disagreementSchema>;
/** See {@link changeSchema}. */
export type Change = z.infer<typeof changeSchema>;
/** See {@link overviewSchema}. */
export type OverviewAnswer = z.infer<typeof overviewSchema>;
