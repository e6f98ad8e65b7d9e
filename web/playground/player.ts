import type { Chronicle } from "./chronicle.ts";
import type { ClassicTwin } from "./classic-twin.ts";
import type { Frame, NetworkFrame, Numbered, WorkerCommand, WorkerReply } from "./frames.ts";
import { LiveStage, type Stage, TraceStage } from "./stage.ts";

/** Length of a slice of work, in real milliseconds. After it, the worker reads the page's commands. */
const sliceMs = 12;
/** Length of a slice of work while the run goes to a chosen time, in real milliseconds. */
const seekSliceMs = 40;
/** The most virtual milliseconds to play between two reads of the real clock. Slow runs use less. */
const strideMaxMs = 5;
/** Links are sent to the page at most this often, in real milliseconds, because there are many. */
const linksEveryMs = 100;
const traceMaxBytes = 200_000_000;

/** Which state of the links the page has, and when it was sent. */
interface SentLinks {
  turn: number;
  at: number;
}

/** Plays a run at the chosen speed, in short slices of work, and makes frames of it. The worker calls {@link turn}. */
export class Player {
  readonly #answer: (answer: WorkerReply, transfer: Transferable[]) => void;
  readonly #clock: () => number;
  #stage: Stage | undefined;
  #isPlaying = false;
  #speed = 1;
  /** The virtual time that the run should have reached. It has fractions. */
  #target = 0;
  #turnedAt = 0;
  #pace = 0;
  #stride = strideMaxMs;
  #seekTo: number | undefined;
  #turn = 0;
  #commandNumber = 0;
  #isDrawn = true;
  #isStale = true;
  readonly #sentLinks = { turn: -1, at: Number.NEGATIVE_INFINITY };
  readonly #sentClassicLinks = { turn: -1, at: Number.NEGATIVE_INFINITY };

  /** @param clock - returns the real time in milliseconds */
  constructor(answer: (answer: Numbered<WorkerReply>, transfer: Transferable[]) => void, clock: () => number) {
    this.#answer = (reply, transfer) => answer({ ...reply, commandNumber: this.#commandNumber }, transfer);
    this.#clock = clock;
  }

  /** Whether {@link turn} has something to do. */
  get isBusy(): boolean {
    return this.#stage !== undefined && (this.#isPlaying || this.#seekTo !== undefined);
  }

  /** Executes a command from the page, and replies with an error message if that fails. */
  async execute(command: Numbered<WorkerCommand>): Promise<void> {
    this.#commandNumber = command.commandNumber;
    try {
      if (command.type === "trace") await this.#open(command.file, command.name);
      else this.#do(command);
    } catch (error) {
      this.#isPlaying = false;
      this.#isStale = true;
      this.#answer({ type: "failed", message: error instanceof Error ? error.message : String(error) }, []);
    }
    this.#show();
  }

  turn(): void {
    const stage = this.#stage;
    if (stage === undefined) return;
    try {
      if (this.#seekTo !== undefined) this.#seek(stage, this.#seekTo);
      else if (this.#isPlaying) this.#play(stage);
    } catch (error) {
      this.#isPlaying = false;
      this.#seekTo = undefined;
      this.#answer({ type: "failed", message: `the simulation has failed: ${String(error)}` }, []);
    }
    this.#show();
  }

  #do(command: Exclude<WorkerCommand, { type: "trace" }>): void {
    const stage = this.#stage;
    switch (command.type) {
      case "run":
        this.#take(new LiveStage(command.scenario), command.isPlaying);
        this.#seekTo = command.seekTo;
        this.#answer({ type: "scenario", scenario: command.scenario, name: command.scenario.name }, []);
        break;
      case "play":
        this.#isPlaying = command.isPlaying;
        this.#resetClock();
        break;
      case "speed":
        this.#speed = command.speed;
        this.#resetClock();
        break;
      case "step":
        this.#isPlaying = false;
        if (command.by === "event") stage?.toNextEvent();
        else stage?.to(stage.at + 1);
        this.#resetClock();
        break;
      case "seek":
        this.#seekTo = Math.max(0, Math.round(command.at));
        if (stage !== undefined && this.#seekTo < stage.at) {
          stage.restart();
          this.#turn++;
        }
        break;
      case "do":
        if (!(stage instanceof LiveStage)) throw new RangeError("a recorded run can't be changed");
        stage.do(command.faults);
        this.#resetClock();
        this.#answer({ type: "scenario", scenario: stage.scenario, name: stage.scenario.name }, []);
        break;
      case "drawn":
        this.#isDrawn = true;
        return;
    }
    this.#isStale = true;
  }

  async #open(file: Blob, name: string): Promise<void> {
    if (file.size > traceMaxBytes) {
      throw new RangeError(`this trace is larger than ${traceMaxBytes / 1e6} MB: open it with hearsay sim replay`);
    }
    this.#take(new TraceStage(await file.text()), true);
    this.#answer({ type: "scenario", scenario: undefined, name }, []);
  }

  #take(stage: Stage, isPlaying: boolean): void {
    this.#stage = stage;
    this.#isPlaying = isPlaying;
    this.#seekTo = undefined;
    this.#turn++;
    this.#resetClock();
    this.#isStale = true;
  }

  /** Starts to measure time anew, from the current moment of the run. */
  #resetClock(): void {
    this.#target = this.#stage?.at ?? 0;
    this.#turnedAt = this.#clock();
    this.#isStale = true;
  }

  #seek(stage: Stage, to: number): void {
    const until = this.#clock() + seekSliceMs;
    while (stage.at < to && !stage.isOver && this.#clock() < until) this.#advanceOneStride(stage, to);
    if (stage.at >= to || stage.isOver) this.#seekTo = undefined;
    this.#resetClock();
  }

  #advanceOneStride(stage: Stage, to: number): void {
    const startedAt = this.#clock();
    stage.to(Math.min(to, stage.at + this.#stride));
    const took = this.#clock() - startedAt;
    this.#stride = took > sliceMs / 4 ? 1 : strideMaxMs;
  }

  #play(stage: Stage): void {
    const startedAt = this.#clock();
    const passed = Math.min(100, startedAt - this.#turnedAt);
    this.#turnedAt = startedAt;
    this.#target += passed * this.#speed;
    const before = stage.at;
    const goal = Math.floor(this.#target);
    while (stage.at < goal && !stage.isOver && this.#clock() < startedAt + sliceMs) {
      this.#advanceOneStride(stage, goal);
    }
    // This machine is too slow for the chosen speed. The run falls behind, and does not catch up later.
    if (stage.at < goal) this.#target = stage.at;
    if (passed > 0) this.#pace += 0.1 * ((stage.at - before) / passed - this.#pace);
    if (stage.isOver) this.#isPlaying = false;
    if (stage.at !== before || stage.isOver) this.#isStale = true;
  }

  #show(): void {
    if (!this.#isDrawn || !this.#isStale || this.#stage === undefined) return;
    this.#isDrawn = false;
    this.#isStale = false;
    const frame = this.#frameOf(this.#stage);
    const networks = frame.classic === undefined ? [frame] : [frame, frame.classic];
    const transfer = networks.flatMap(({ statuses: states, hadMs, sides, links, flights }) => {
      const all = [states.buffer, hadMs.buffer, sides.buffer, flights.buffer];
      return links === undefined ? all : [...all, links.buffer];
    });
    this.#answer(frame, transfer as Transferable[]);
  }

  #frameOf(stage: Stage): Frame {
    const { chronicle, twin } = stage;
    return {
      ...this.#networkOf(stage, stage.isOver, this.#sentLinks),
      classic: twin === undefined ? undefined : this.#networkOf(twin, stage.isOver, this.#sentClassicLinks),
      type: "frame",
      at: stage.at,
      endAt: stage.endAt,
      calmAt: stage.calmAt,
      isOver: stage.isOver,
      isPlaying: this.#isPlaying,
      seekTo: this.#seekTo,
      pace: this.#pace,
      turn: this.#turn,
      planned: Math.max(stage.planned, chronicle.size),
      remarks: chronicle.remarks.slice(-40),
      broken: stage.broken,
      hash: stage.hash,
    };
  }

  #networkOf(network: Stage | ClassicTwin, isOver: boolean, sent: SentLinks): NetworkFrame {
    const { chronicle } = network;
    const [states, hadMs, sides] = [
      new Uint8Array(chronicle.size),
      new Float32Array(chronicle.size),
      new Uint8Array(chronicle.size),
    ];
    chronicle.statusesInto(states, hadMs, sides);
    const flights = network.takeFlights();
    return {
      statuses: states,
      hadMs,
      sides,
      links: this.#linksOf(chronicle, isOver, sent),
      flights: this.#seekTo === undefined ? flights : new Float64Array(0),
      counts: {
        up: chronicle.up,
        published: chronicle.published,
        delivered: chronicle.delivered,
        expected: chronicle.expected,
        arrived: chronicle.arrived,
        messages: network.messages,
        duplicates: network.duplicates,
        deaths: chronicle.deaths,
        falseDeaths: chronicle.falseDeaths,
      },
      last: chronicle.last,
      reachedMs: chronicle.reachedMs,
      recent: chronicle.recent,
    };
  }

  /** The links, if they have changed and may be sent again. */
  #linksOf(chronicle: Chronicle, isOver: boolean, sent: SentLinks): Int32Array | undefined {
    const turn = this.#turn * 2 ** 32 + chronicle.linksTurn;
    const now = this.#clock();
    const isAtRest = !this.#isPlaying || isOver;
    if (turn === sent.turn || (!isAtRest && now - sent.at < linksEveryMs)) return undefined;
    sent.turn = turn;
    sent.at = now;
    return chronicle.links();
  }
}
