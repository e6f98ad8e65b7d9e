/** The tools of the playground: what a click on a peer does. */
import { crash, cut, type Fault, freeze, leave, publish, these } from "../../src/sim/scenario/scenario.ts";

/** One tool. */
export interface Tool {
  readonly name: string;
  readonly label: string;
  readonly hint: string;
  readonly wants: 1 | 2;
  faults(first: number, second: number): readonly Fault[];
}

const frozenMs = 5_000;
const rumorBytes = 64;

/** All tools. The keys 1, 2, 3 … choose them in this order. */
export const tools: readonly Tool[] = [
  {
    name: "infect",
    label: "Publish",
    hint: "Click a peer: it has a new message for all others",
    wants: 1,
    faults: (peer) => [publish(these(peer), 1, rumorBytes)],
  },
  {
    name: "kill",
    label: "Kill",
    hint: "Click a peer to kill it. It has no time to tell the others",
    wants: 1,
    faults: (peer) => [crash(these(peer))],
  },
  {
    name: "freeze",
    label: "Freeze",
    hint: "Click a peer: it stops for 5 s, and then goes on",
    wants: 1,
    faults: (peer) => [freeze(these(peer), frozenMs)],
  },
  {
    name: "cut",
    label: "Cut",
    hint: "Click two peers to cut the connection between them",
    wants: 2,
    faults: (one, other) => [cut(these(one), these(other)), cut(these(other), these(one))],
  },
  {
    name: "leave",
    label: "Leave",
    hint: "Click a peer: it tells the others that it leaves, and ends",
    wants: 1,
    faults: (peer) => [leave(these(peer))],
  },
];
