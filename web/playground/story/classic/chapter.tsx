import { Paragraph } from "../paragraph.tsx";
import type { Frame } from "./frames.ts";
import { Picture } from "./picture.tsx";
import type { ClassicStep } from "./steps.ts";

/** The build runs the simulations, so that the first steps appear without downloading the simulator. */
declare const CLASSIC_FRAMES: Readonly<Record<ClassicStep["letter"], readonly Frame[]>>;
const recordedFrames = CLASSIC_FRAMES;

/** The step, the number of its frame from 0, and the step that follows. */
export interface ClassicChapterProps {
  readonly step: ClassicStep;
  readonly frame: number;
  readonly next: { readonly title: string; readonly fragment: string };
}

/** A step about the classic system: its text, its picture, and the lists that the programs keep. */
export function ClassicChapter({ step, frame: wanted, next }: ClassicChapterProps) {
  const frames = recordedFrames[step.letter];
  const number = Math.min(wanted, frames.length - 1);
  const frame = frames[number]!;
  const action = frames[number + 1]?.action;
  return (
    <>
      <div class="words" aria-live="polite">
        <Paragraph text={frame.words} />
      </div>
      <div class="classic" data-frame={`${step.letter}.${number}`}>
        <Picture frame={frame} />
        <Lists step={step} frame={frame} />
      </div>
      <p class="wire">
        {frame.text === undefined ? null : (
          <>
            The text that travels: <code>{frame.text}</code>
          </>
        )}
      </p>
      <div class="deeds">
        <a class="deed" href={action === undefined ? next.fragment : `#${step.letter}.${number + 1}`}>
          {action ?? `Next: ${next.title}`}
        </a>
      </div>
    </>
  );
}

function Lists({ step: { letter }, frame: { seeds, peers } }: { readonly step: ClassicStep; readonly frame: Frame }) {
  const missesOf = ({ neighbors }: Frame["peers"][number]) =>
    neighbors.map(({ name, misses }) => (misses === 0 ? name : `${name} (missed ${misses} of 3)`));
  return (
    <div class="lists">
      {letter === "B" ? (
        <Table kind="Peer" heading="Message List" rows={peers.map(({ name, messageList }) => [name, messageList])} />
      ) : (
        <>
          <Table kind="Seed" heading="List of peers" rows={seeds.map(({ name, list }) => [name, list])} />
          <Table
            kind="Peer"
            heading="Neighbors"
            rows={peers.map((peer) => [peer.name, peer.isKilled ? ["(killed)"] : missesOf(peer)])}
          />
        </>
      )}
    </div>
  );
}

interface TableProps {
  readonly kind: string;
  readonly heading: string;
  readonly rows: readonly (readonly [name: string, items: readonly string[]])[];
}

function Table({ kind, heading, rows }: TableProps) {
  return (
    <table>
      <thead>
        <tr>
          <th scope="col">{kind}</th>
          <th scope="col">{heading}</th>
        </tr>
      </thead>
      <tbody>
        {rows.map(([name, items]) => (
          <tr key={name}>
            <th scope="row">{name}</th>
            <td>{items.join(", ") || "(empty)"}</td>
          </tr>
        ))}
      </tbody>
    </table>
  );
}
