/** The texts of the scenes. They are apart from `scenes.ts`, because the tutorial loads that file and shows none of them. */

import { besideClassic } from "./beside-classic.ts";

/** What happens in each scene and what to look at, by the scene's name. */
export const sceneDescriptions: Readonly<Record<string, string>> = {
  "flood-tree":
    "At first each peer passes a message on to all its neighbors, so most peers get it several times. This is a flood. " +
    "A peer that gets a second copy asks the sender to stop. The links that are still in use form a tree: the thick " +
    "lines. Watch the number of copies fall.",
  straight:
    "A publisher sends its message itself to every peer that it has a link to: one hop, and one copy for each. The " +
    "thin lines join neighbors, which repair what gets lost. At 15 s forty more peers start. Messages take a tree " +
    "to them, while publishers build links. At 35 s forty peers leave, and direct fan-out resumes.",
  "join-storm":
    "200 peers start within a second. Each knows only the addresses of the seeds: programs that keep a list of all " +
    "peers. The seeds tell it of some other peers, and it connects to a few of them: its neighbors. Watch how soon " +
    "messages reach everybody.",
  partition:
    "At 8 s the network is cut into two halves. Messages reach only the half that they come from, and each half soon " +
    "declares the other dead. At 20 s the connection is repaired. The halves find each other again, and each gets the " +
    "messages that it missed.",
  "mass-crash":
    "At 8 s half of the peers are killed at the same moment. The others notice it within a second. Each peer knows some " +
    "spare addresses, and finds new neighbors there. Watch whether new messages reach all survivors.",
  "slow-peer":
    "At 8 s and at 13 s, three peers stop for two seconds. Others suspect some of them to be dead. When these go on, they " +
    "hear of it, and answer that they are alive. At 20 s three peers become so slow that for ten seconds all their " +
    "answers come too late. The others declare them dead, but correct this afterwards.",
  [besideClassic]:
    "The same happens to two networks of twenty peers. One runs Hearsay, the other a model of the classic programs " +
    "that Hearsay replaces. There, some links work in one direction only, so some peers miss messages from the " +
    "start. At 12 s five peers are killed in both networks. A classic peer that loses all its neighbors is cut off " +
    "forever, and it takes 26 s or more until a death is noticed. At 35 s both networks are cut in two, for ten seconds.",
};
