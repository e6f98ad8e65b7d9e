import { useEffect, useMemo, useRef, useState } from "preact/hooks";
import { heal, join, partition, share } from "../../src/sim/scenario/scenario.ts";
import { theme, toggleTheme } from "../graph/theme.ts";
import { Drawing } from "./drawing.ts";
import type { Frame } from "./frames.ts";
import { NetworkPane } from "./network-pane.tsx";
import { ofScene, scenes } from "./scenes.ts";
import { Session } from "./session.ts";
import { Side } from "./side.tsx";
import { type Tool, tools } from "./tools.ts";
import { Transport } from "./transport.tsx";

/** The numbers on the page change at most this often, in real milliseconds. */
const numbersEveryMs = 120;
const newcomers = 10;
const rewindMs = 1_000;

/** The playground: a simulated network, and tools to break it. */
export function App() {
  const [tool, setTool] = useState<Tool>(tools[0]!);
  const [chosen, setChosen] = useState<number | undefined>(undefined);
  const [showsAll, setShowsAll] = useState(false);
  const [speed, setSpeed] = useState(0.25);
  const [wanted, setWanted] = useState("1");
  const [, setTurn] = useState(0);
  const [isOver, setIsOver] = useState(false);
  const container = useRef<HTMLDivElement>(null);
  const links = useRef<HTMLCanvasElement>(null);
  const points = useRef<HTMLCanvasElement>(null);
  const drawing = useRef<Drawing | undefined>(undefined);
  const classicLinks = useRef<HTMLCanvasElement>(null);
  const classicPoints = useRef<HTMLCanvasElement>(null);
  const classicDrawing = useRef<Drawing | undefined>(undefined);
  const numbersShownAt = useRef(0);
  const isNew = useRef(false);
  const isLooping = useRef(false);

  const session = useMemo(() => {
    const refresh = () => setTurn((turn) => turn + 1);
    const worker = new Worker(new URL("./worker.ts", import.meta.url), { type: "module" });
    const made: Session = new Session(worker, {
      changed: refresh,
      frame(frame: Frame) {
        drawing.current?.show(frame);
        if (frame.classic !== undefined) classicDrawing.current?.show({ ...frame, ...frame.classic });
        isNew.current = true;
        if (!isLooping.current) requestAnimationFrame(loop);
        isLooping.current = true;
      },
    });
    function loop(now: number): void {
      const { frame } = made;
      const isMoving = draw(now);
      if (isNew.current) made.command({ type: "drawn" });
      const isAtRest = frame === undefined || !(frame.isPlaying || frame.seekTo !== undefined);
      if (now - numbersShownAt.current >= numbersEveryMs || (isAtRest && isNew.current)) {
        numbersShownAt.current = now;
        refresh();
      }
      isNew.current = false;
      isLooping.current = isMoving || !isAtRest;
      if (isLooping.current) requestAnimationFrame(loop);
    }
    return made;
  }, []);

  function draw(now: number): boolean {
    const element = container.current;
    if (element === null || drawing.current === undefined) return false;
    let isMoving = fitted(drawing.current, points.current).draw(now);
    if (classicDrawing.current !== undefined && session.frame?.classic !== undefined) {
      isMoving = fitted(classicDrawing.current, classicPoints.current).draw(now) || isMoving;
    }
    // For tests and benches, which count frames.
    element.dataset.drawn = String(drawing.current.drawn);
    return isMoving;
  }

  useEffect(() => {
    drawing.current = new Drawing(links.current!, points.current!, theme.value);
    classicDrawing.current = new Drawing(classicLinks.current!, classicPoints.current!, theme.value);
    const redraw = new ResizeObserver(() => requestAnimationFrame(draw));
    redraw.observe(container.current!);
    session.command({ type: "speed", speed });
    const open = () => {
      if (session.openAddress(location.hash) || session.scenario !== undefined) return;
      // The URL is invalid. Run the first scene, but keep the error message on the page.
      const { failure } = session;
      const first = ofScene(scenes[0]!, 1);
      // Skip ahead to the first message, because there is no gossip to see before it.
      session.open(first, first.workload.everyMs + 1);
      session.failure = failure;
    };
    open();
    addEventListener("hashchange", open);
    return () => redraw.disconnect();
  }, []);

  useEffect(() => {
    for (const { current } of [drawing, classicDrawing]) {
      if (current === undefined) continue;
      current.theme = theme.value;
      current.showsAll = showsAll;
      current.marked = chosen === undefined ? [] : [chosen];
    }
    requestAnimationFrame(draw);
  }, [theme.value, showsAll, chosen]);

  const { frame, scenario } = session;
  const isLive = scenario !== undefined;

  function touch(number: number): void {
    if (tool.wants === 1) session.do(...tool.faults(number, number));
    else if (chosen === undefined || chosen === number) setChosen(number);
    else {
      session.do(...tool.faults(chosen, number));
      setChosen(undefined);
    }
  }

  function click(event: MouseEvent, on: Drawing | undefined): void {
    const { left, top } = (event.currentTarget as Element).getBoundingClientRect();
    const number = on?.peerAt(event.clientX - left, event.clientY - top);
    if (number !== undefined && !areFaultsOff) touch(number);
  }

  function take(next: Tool): void {
    setTool(next);
    setChosen(undefined);
  }

  const play = () => session.command({ type: "play", isPlaying: !(frame?.isPlaying ?? false) });
  const seek = (at: number) => session.seek(at);

  useEffect(() => {
    const press = (event: KeyboardEvent) => {
      const { target } = event;
      const isField = target instanceof HTMLElement && /^(?:INPUT|SELECT|TEXTAREA)$/.test(target.tagName);
      const isButton = target instanceof HTMLElement && target.tagName === "BUTTON";
      if (isField || event.ctrlKey || event.metaKey || event.altKey) return;
      if (event.key === " " && isButton) return;
      const keyTool = tools[Number(event.key) - 1];
      if (event.key === " ") play();
      else if (event.key === "." || event.key === "ArrowRight") session.command({ type: "step", by: "event" });
      else if (event.key === ",") session.command({ type: "step", by: "millisecond" });
      else if (event.key === "ArrowLeft") seek(session.position - rewindMs);
      else if (event.key === "Home") seek(0);
      else if (event.key === "p" && isLive) session.do(partition(share(0.5)));
      else if (event.key === "h" && isLive) session.do(heal());
      else if (keyTool !== undefined) take(keyTool);
      else return;
      event.preventDefault();
    };
    addEventListener("keydown", press);
    return () => removeEventListener("keydown", press);
  });

  useEffect(() => {
    const over = (event: DragEvent) => {
      event.preventDefault();
      setIsOver(true);
    };
    const away = (event: DragEvent) => {
      if (event.relatedTarget === null) setIsOver(false);
    };
    const drop = (event: DragEvent) => {
      event.preventDefault();
      setIsOver(false);
      const file = event.dataTransfer?.files[0];
      if (file !== undefined) openTrace(file);
    };
    addEventListener("dragover", over);
    addEventListener("dragleave", away);
    addEventListener("drop", drop);
    return () => {
      removeEventListener("dragover", over);
      removeEventListener("dragleave", away);
      removeEventListener("drop", drop);
    };
  }, []);

  const isCalm = frame !== undefined && frame.at >= frame.calmAt;
  const areFaultsOff = !isLive || isCalm;

  function openTrace(file: File): void {
    session.failure = undefined;
    session.command({ type: "trace", file, name: file.name });
  }

  return (
    <div class="page">
      <header class="top">
        <h1>
          <img src="./icon.svg" alt="" width="22" height="22" /> Hearsay <span class="faint">playground</span>
        </h1>
        <span class="whose">{isLive ? "the real program, in a simulated network" : `trace ${session.name}`}</span>
        <a href="./manual.html">Manual</a>
        <CopyAddress isOff={!isLive} />
        <button
          type="button"
          class="round"
          aria-label={theme.value === "dark" ? "Light theme" : "Dark theme"}
          title={theme.value === "dark" ? "Light theme" : "Dark theme"}
          onClick={toggleTheme}
        >
          {theme.value === "dark" ? "☀" : "☾"}
        </button>
      </header>
      {session.failure === undefined ? null : (
        <p class="banner" role="alert">
          {sentence(session.failure)}
        </p>
      )}
      <main class="body">
        <section class="stage" aria-label="The network">
          <fieldset class="tools" disabled={areFaultsOff}>
            <legend class="unseen">What a click on a peer does</legend>
            {tools.map((one, index) => (
              <button
                type="button"
                key={one.name}
                aria-pressed={tool === one}
                title={`${one.hint} (${index + 1})`}
                onClick={() => take(one)}
              >
                {one.label}
              </button>
            ))}
            <span class="gap" />
            <button
              type="button"
              title="Cut a random half of the peers off from the others (p)"
              onClick={() => session.do(partition(share(0.5)))}
            >
              Partition
            </button>
            <button type="button" title="Repair all connections (h)" onClick={() => session.do(heal())}>
              Heal
            </button>
            <button type="button" title={`Start ${newcomers} more peers`} onClick={() => session.do(join(newcomers))}>
              +{newcomers} peers
            </button>
          </fieldset>
          <div class={frame?.classic === undefined ? "room" : "room pair"} ref={container}>
            <NetworkPane
              title="Hearsay"
              network={frame}
              isAlone={frame?.classic === undefined}
              links={links}
              points={points}
              onClick={(event) => click(event, drawing.current)}
            />
            <NetworkPane
              title="The classic network"
              network={frame?.classic}
              isAlone={false}
              links={classicLinks}
              points={classicPoints}
              onClick={(event) => click(event, classicDrawing.current)}
            />
            {frame === undefined ? <p class="first-words">Starting the simulator …</p> : null}
            {isOver ? <p class="drop">Drop a trace file here. The command hearsay sim --trace writes one</p> : null}
          </div>
          <form
            class="hint"
            onSubmit={(event) => {
              event.preventDefault();
              const number = Number(wanted);
              if (frame !== undefined && number >= 1 && number <= frame.statuses.length) touch(number);
            }}
          >
            <span>{hintOf(isLive, isCalm, tool, chosen)}</span>
            <label title="Also messages by which peers test and repair the network">
              <input
                type="checkbox"
                checked={showsAll}
                disabled={!isLive}
                onChange={(event) => setShowsAll(event.currentTarget.checked)}
              />{" "}
              all messages
            </label>
            <label>
              peer{" "}
              <input
                class="number"
                type="number"
                min="1"
                max={frame?.statuses.length ?? 1}
                value={wanted}
                disabled={areFaultsOff}
                onInput={(event) => setWanted(event.currentTarget.value)}
              />
            </label>
            <button type="submit" disabled={areFaultsOff}>
              {tool.label}
            </button>
          </form>
          <Transport
            frame={frame}
            position={session.position}
            steps={scenario?.steps ?? []}
            speed={speed}
            onSpeed={(next) => {
              setSpeed(next);
              session.command({ type: "speed", speed: next });
            }}
            onPlay={play}
            onStep={(by) => session.command({ type: "step", by })}
            onSeek={seek}
            onClear={session.hasActions ? () => session.clearActions() : undefined}
          />
        </section>
        <Side session={session} onTrace={openTrace} />
      </main>
    </div>
  );
}

/** Resizes the drawing to fill its space on the page. */
function fitted(drawing: Drawing, canvas: HTMLCanvasElement | null): Drawing {
  const { clientWidth, clientHeight } = canvas!.parentElement!;
  drawing.fit(clientWidth, clientHeight, Math.min(2, devicePixelRatio));
  return drawing;
}

function hintOf(isLive: boolean, isCalm: boolean, tool: Tool, chosen: number | undefined): string {
  if (!isLive) return "This is a recorded run. You can't change it.";
  if (isCalm) return "All faults have ended, and the guarantees are checked. To change the network, go back in time.";
  return chosen === undefined ? `${tool.hint}.` : `You chose peer ${chosen}. Now click the other one.`;
}

function CopyAddress({ isOff }: { readonly isOff: boolean }) {
  const [label, setLabel] = useState("Copy link");
  const copy = async () => {
    try {
      await navigator.clipboard.writeText(location.href);
      setLabel("Copied");
    } catch {
      setLabel("Copy it from the address bar");
    }
    setTimeout(() => setLabel("Copy link"), 2_000);
  };
  return (
    <button
      type="button"
      disabled={isOff}
      title="The link repeats this run, with all that you did"
      onClick={() => void copy()}
    >
      {label}
    </button>
  );
}

function sentence(text: string): string {
  return `${text.charAt(0).toUpperCase()}${text.slice(1)}.`;
}
