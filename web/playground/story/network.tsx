import { useEffect, useRef, useState } from "preact/hooks";
import { geometryOf, treeOf } from "./geometry.ts";
import { Glide } from "./glide.ts";
import { Picture } from "./picture.tsx";
import type { Playback } from "./playback.ts";
import { reducedMotion } from "./reduced-motion.ts";
import type { Shown } from "./shown.ts";

/** The network, and the peers that can be clicked. */
export interface NetworkProps {
  readonly label: string;
  readonly shown: Shown;
  readonly playback: Playback;
  readonly marked: number | undefined;
  readonly line: readonly [number, number] | undefined;
  canClick(number: number): boolean;
  onClick(number: number): void;
}

/** The picture of a network, as large as its place on the page. Peers move smoothly to new places. */
export function Network({ label, shown, playback, marked, line, canClick, onClick }: NetworkProps) {
  const container = useRef<HTMLDivElement>(null);
  const glide = useRef(new Glide());
  const sizeBefore = useRef("");
  const [[width, height], setSize] = useState([0, 0] as readonly [number, number]);
  const [, setTurn] = useState(0);
  useEffect(() => {
    const watch = new ResizeObserver(([entry]) => setSize([entry!.contentRect.width, entry!.contentRect.height]));
    watch.observe(container.current!);
    return () => watch.disconnect();
  }, []);

  const now = performance.now();
  const geometry = width === 0 ? undefined : geometryOf(shown, playback, width, height);
  if (geometry !== undefined) {
    const size = `${width} ${height}`;
    glide.current.head(geometry.places, now, reducedMotion.matches || sizeBefore.current !== size);
    sizeBefore.current = size;
  }
  const isMoving = glide.current.isMoving(now);
  useEffect(() => {
    if (!isMoving) return;
    const frame = requestAnimationFrame(setTurn);
    return () => cancelAnimationFrame(frame);
  });

  const { figures, fromMs } = shown.step;
  const percent = playback.coveragePercent;
  return (
    <figure>
      {shown.classic === undefined ? null : (
        <figcaption>
          <b>{label}</b> <span data-coverage={label}>{percent === undefined ? "" : `${percent} %`}</span>{" "}
          {percent === undefined ? "has had no news yet" : "of all news arrived"}
        </figcaption>
      )}
      <div class="room" ref={container}>
        {geometry === undefined ? null : (
          <Picture
            label={label}
            playback={playback}
            geometry={{ ...geometry, places: glide.current.at(now) }}
            fromMs={fromMs}
            recentMax={figures === "sides" ? 2 : 1}
            tree={playback === shown.ours ? treeOf(shown)?.parents : undefined}
            showsWaste={figures === "copies"}
            showsVerdicts={figures === "verdicts"}
            showsDirections={playback === shown.classic}
            showsUnreachable={playback === shown.classic && shown.act !== undefined}
            actMs={shown.spans[0]!.fromMs}
            marked={marked}
            line={line}
            canClick={canClick}
            onClick={onClick}
          />
        )}
      </div>
    </figure>
  );
}
