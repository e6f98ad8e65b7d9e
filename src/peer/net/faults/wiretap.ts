/**
 * Observes the classic texts between programs that run in one process.
 *
 * A classic text does not name its sender, and each comes on a new connection from a random port. So only the dialer
 * can say whose connection it is.
 */
import type { ClassicMessage } from "../../../protocol/core/classic.ts";
import { lruSet } from "../../../protocol/core/collections/lru.ts";
import { type Address, splitAddress } from "../../../protocol/core/model/address.ts";

/** Limit for remembered dials. A program that crashes does not report the end of its connections. */
const dialsMax = 65_536;

/** A classic text that is about to be passed to its receiver. */
export interface TappedText {
  /** The sender's listening address, or only its IP if it runs in another process. */
  readonly from: string;
  /** The receiver's listening port. */
  readonly toPort: number;
  readonly message: ClassicMessage;
}

/** The connections between the programs of one process. A program is identified by the port that it listens on. */
export class Wiretap {
  readonly onText: (text: TappedText) => void;
  /** The dialer's listening port, by both ports of its connection: one source port can serve several destinations. */
  readonly #dialers = new Map<number, number>();

  constructor(onText: (text: TappedText) => void) {
    this.onText = onText;
  }

  /** The program that listens on `port` has connected from `sourcePort` to `toPort`. */
  dialed(port: number, sourcePort: number, toPort: number): void {
    lruSet(this.#dialers, keyOf(sourcePort, toPort), port, dialsMax);
  }

  /** The receiver has closed a connection. The dialer's close can't count, because it comes before the text is read. */
  closed(source: Address, toPort: number): void {
    this.#dialers.delete(keyOf(splitAddress(source).port, toPort));
  }

  /** The listening address of the program that has connected from `source`, or only its IP if that is unknown. */
  senderOf(source: Address, toPort: number): string {
    const { ip, port: sourcePort } = splitAddress(source);
    const port = this.#dialers.get(keyOf(sourcePort, toPort));
    return port === undefined ? ip : `${source.slice(0, source.lastIndexOf(":"))}:${port}`;
  }
}

function keyOf(sourcePort: number, toPort: number): number {
  return (sourcePort << 16) | toPort;
}
