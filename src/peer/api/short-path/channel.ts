/** One connection of the short path. */
import type { PeerId } from "../../../protocol/core/model/identity.ts";
import type { Pipe, PipeListener } from "../data-directory.ts";
import type { Bytes } from "../messages/payload.ts";
import { encodeFrame, type Frame, FrameReader, frameMaxBytes, noBytes, type ReadFrame } from "./frames.ts";

/** Another process. */
export interface Remote {
  readonly id: PeerId;
  readonly epoch: number;
}

/** Whether two values name the same process. */
export function isSame(one: Remote | undefined, other: Remote): boolean {
  return one?.id === other.id && one.epoch === other.epoch;
}

/** Receives the events of channels. */
export interface ChannelListener {
  /** @returns false if the frame breaks the protocol, which closes the channel */
  onFrame(channel: Channel, frame: ReadFrame): boolean;
  /** Called once, also after {@link Channel.close}. */
  onClose(channel: Channel): void;
}

/** Reads and writes the frames of one pipe. */
export class Channel implements PipeListener {
  /** The process on the other side. The holder learns it from the ticket. */
  remote: Remote | undefined;
  /** `dialed` awaits `welcome`, and `accepted` awaits `hello`. Only `open` carries calls. */
  state: "dialed" | "accepted" | "open" | "closed";
  /** Whether the peer had a connection to that process when it last looked. See `Channels.admitsCall`. */
  wasLinked = true;
  readonly #pipe: Pipe;
  readonly #listener: ChannelListener;
  readonly #reader = new FrameReader((frame) => {
    if (this.state !== "closed" && !this.#listener.onFrame(this, frame)) this.close();
  });

  /** @param holder - the process that was dialed. Undefined for a pipe that this process has accepted */
  constructor(pipe: Pipe, holder: Remote | undefined, listener: ChannelListener) {
    this.remote = holder;
    this.state = holder === undefined ? "accepted" : "dialed";
    this.#pipe = pipe;
    this.#listener = listener;
  }

  /** See {@link Pipe.unsentBytes}. */
  get unsentBytes(): number {
    return this.#pipe.unsentBytes;
  }

  /**
   * Sends a frame with a payload, unless the other side has stopped reading. So a stalled process costs at most two
   * frames of memory here, and all else goes to the peer's connection, which has limits of its own.
   *
   * @returns false if the frame was not sent
   */
  offer(frame: Frame): boolean {
    const bytes = this.state === "open" && this.#pipe.unsentBytes < frameMaxBytes ? encodeFrame(frame) : undefined;
    if (bytes !== undefined) this.#pipe.write(bytes);
    return bytes !== undefined;
  }

  /** Sends a frame without a payload. Each responds to one frame of the other side, which bounds their number. */
  signal(kind: Frame["kind"], call = 0, text = ""): void {
    const bytes = encodeFrame({ kind, call, text, payload: noBytes });
    if (bytes === undefined) this.close();
    else if (this.state !== "closed") this.#pipe.write(bytes);
  }

  onBytes(bytes: Bytes): void {
    if (!this.#reader.read(bytes)) this.close();
  }

  onClose(): void {
    this.close();
  }

  close(): void {
    if (this.state === "closed") return;
    this.state = "closed";
    this.#pipe.close();
    this.#listener.onClose(this);
  }
}
