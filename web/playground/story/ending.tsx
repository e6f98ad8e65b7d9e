import { scenarioFragment } from "../../../src/sim/scenario/fragment.ts";
import { ofScene, scenes } from "../scenes.ts";

const questions: readonly (readonly [question: string, answer: string])[] = [
  [
    "What does a seed do, and what does it not do?",
    "It keeps a list of peers, so that a new peer can find neighbors. It carries no news.",
  ],
  [
    "Why does gossip not circle forever?",
    "Each peer keeps a Message List of all that it has seen, and passes a message on only the first time.",
  ],
  [
    "Why does the sender not tell everybody itself?",
    "It would have to know all others, and send each of them a copy. If it broke down halfway, the rest would never hear the news. " +
      "With up to 256 peers the copies are cheap, so there a steady publisher does tell everybody, and gossip only repairs. This story showed how larger networks work.",
  ],
  [
    "What does a tree save, and what does it risk?",
    "It saves copies: each peer gets the news once. The risk: when a peer dies, all peers behind it get no news, until they have asked other " +
      "neighbors.",
  ],
  [
    "When is a peer dead?",
    "In the classic system, when it has missed three replies in a row. In Hearsay’s own protocol, when several others could not reach it, and it did not say in time that it is alive. If only one could not reach it, perhaps only one line is broken.",
  ],
  [
    "What happens to messages while the network is cut in two?",
    "They reach only the peers on their own side. When the cut is repaired, each side gives the other what it missed.",
  ],
];

const invitations: Readonly<Record<string, string>> = {
  straight: "See a small network tell everybody directly",
  "mass-crash": "Kill 60 of 120 peers at once",
  "slow-peer": "Stop peers for a while, and see them come back",
  "join-storm": "Start 200 peers within a second",
};

/** The last step: questions about the story, and the way to the playground. */
export function Ending() {
  return (
    <div class="ending">
      <p>Can you answer these? Think first, and then open the answer.</p>
      {questions.map(([question, answer]) => (
        <details key={question}>
          <summary>{question}</summary>
          <p>{answer}</p>
        </details>
      ))}
      <p>
        All that you saw was the real program, on a simulated network. In the playground, you can do what you like with
        it: kill peers, cut lines, lose messages, and go back in time.
      </p>
      <p class="deeds">
        <a class="deed" href="./index.html">
          Open the playground
        </a>
      </p>
      <ul>
        {scenes
          .filter(({ name }) => name in invitations)
          .map((scene) => (
            <li key={scene.name}>
              <a href={`./index.html#${scenarioFragment(ofScene(scene, 1))}`}>{invitations[scene.name]}</a>
            </li>
          ))}
      </ul>
    </div>
  );
}
