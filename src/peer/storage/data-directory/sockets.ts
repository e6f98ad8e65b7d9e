/**
 * Tells whether a process of a data directory still runs. Process IDs can't: they mean nothing in another container,
 * and a thread has none. A heartbeat can't tell a stalled process from a killed one.
 *
 * So each process listens on a Unix socket in the directory, or on a named pipe on Windows. The system refuses
 * connections to it once the process has ended, and ends the open ones at that moment.
 */

import { createHash, randomBytes } from "node:crypto";
import { closeSync, existsSync, openSync, symlinkSync } from "node:fs";
import { connect, createServer, type Server, type Socket } from "node:net";
import { join } from "node:path";
import type { PipeTaker } from "../../api/data-directory.ts";
import { mayReadProc } from "../../api/js-runtime.ts";
import type { Bytes } from "../../api/messages/payload.ts";
import { explainRefusal, removeIfPossible } from "./layout.ts";
import { pipeOver } from "./socket-pipe.ts";

/** The path of a socket has at most 103 bytes on macOS, and a longer one is cut off without an error. */
const pathMaxBytes = 100;
const nameMax = 100;
const isWindows = process.platform === "win32";

const hashOf = (text: string): string => createHash("sha256").update(text).digest("hex").slice(0, 16);

/** The file name of a process's socket. */
export function socketNameOf(process: string): string {
  return `${hashOf(process)}.sock`;
}

/** A path of a socket that is short enough. It works until `release` is called, which must happen exactly once. */
function pathOf(folder: string, name: string): { readonly path: string; release(): void } {
  const file = socketNameOf(name);
  if (isWindows) return { path: `\\\\.\\pipe\\hearsay-${hashOf(folder.toLowerCase())}-${file}`, release() {} };
  if (Buffer.byteLength(join(folder, file)) <= pathMaxBytes) return { path: join(folder, file), release() {} };
  // /proc is preferred to a link in /tmp, because a container may have no writable temporary directory.
  if (mayReadProc && existsSync("/proc/self/fd")) {
    const descriptor = openSync(folder, "r");
    return { path: `/proc/self/fd/${descriptor}/${file}`, release: () => closeSync(descriptor) };
  }
  const link = `/tmp/hearsay-${randomBytes(8).toString("hex")}`;
  symlinkSync(folder, link);
  return { path: join(link, file), release: () => removeIfPossible(link) };
}

/** What a socket needs of its process. */
export interface SocketOwner {
  isHolder(): boolean;
  /** Whether the lock may pass to the process of this name. Default: to none. */
  mayAsk?(name: string): boolean;
  onAsk(): void;
  readonly takePipe?: PipeTaker | undefined;
}

/** The socket of this process. It never keeps the process running. */
export class ProcessSocket {
  readonly #owner: SocketOwner;
  #server: Server | undefined;
  /** For each connection, the process that asks for the lock on it. */
  readonly #connections = new Map<Socket, string | undefined>();

  constructor(owner: SocketOwner) {
    this.#owner = owner;
  }

  /** @throws UnfitFolderError or the errors of Node.js, as a rejection */
  async listen(folder: string, name: string): Promise<void> {
    const server = createServer((socket) => this.#accept(socket));
    const { path, release } = pathOf(folder, name);
    // Without `exclusive`, the primary process of a cluster, as under pm2, would own the socket, and keep it open
    // after this process has ended.
    await new Promise<void>((resolve, reject) => server.on("error", reject).listen({ path, exclusive: true }, resolve))
      .catch((error) => Promise.reject(isWindows ? error : explainRefusal(folder, "Unix sockets", error)))
      .finally(release);
    server.unref();
    this.#server = server;
  }

  /**
   * Any program of the directory's user can connect, such as a health check. So a connection is ended unless it becomes
   * a pipe, or sends nothing but one line with the name of a process that may ask for the lock.
   */
  #accept(socket: Socket): void {
    let text = "";
    this.#connections.set(socket, undefined);
    socket.on("error", () => {}).on("close", () => this.#connections.delete(socket));
    socket.on("data", (bytes: Bytes) => {
      const { takePipe } = this.#owner;
      // No name begins with a zero byte.
      if (bytes[0] === 0 && text === "" && takePipe !== undefined) {
        this.#connections.delete(socket);
        if (socket.writable) pipeOver(socket, takePipe).onBytes(bytes);
        return;
      }
      text += bytes;
      if (text.length < nameMax && !text.includes("\n")) return;
      const name = text.slice(0, -1);
      if (text.length <= nameMax && text.endsWith("\n") && this.#owner.mayAsk?.(name)) {
        this.#connections.set(socket, name);
        this.#owner.onAsk();
      } else {
        this.#connections.delete(socket);
        socket.destroy();
      }
    });
    socket.unref().write("\n");
    if (!this.#owner.isHolder()) socket.end();
  }

  /** The processes that ask for the lock. */
  get askers(): string[] {
    return [...this.#connections.values()].flatMap((name) => name ?? []);
  }

  disconnectAll(): void {
    for (const socket of this.#connections.keys()) socket.destroy();
    this.#connections.clear();
  }

  /** Stops accepting connections, but keeps the open ones. */
  stopListening(): void {
    this.#server?.close();
    this.#server = undefined;
  }

  close(): void {
    this.stopListening();
    this.disconnectAll();
  }
}

/** Why a connection is over. `full`: too many others wait to be accepted. `closed` includes errors of this process. */
export type SocketEnd = "missing" | "refused" | "full" | "closed";

const endsByCode: Readonly<Record<string, SocketEnd>> = {
  ENOENT: "missing",
  ECONNREFUSED: "refused",
  EAGAIN: "full",
  ETIMEDOUT: "full",
};

/** Receives the outcome of {@link connectTo}. */
export interface SocketListener {
  /** The name with which to ask for the lock. */
  readonly asker?: string | undefined;
  onConnect?(): void;
  onAnswer?(socket: Socket): void;
  onClose(end: SocketEnd): void;
}

/**
 * Connects to the socket of a process. The listener is called later.
 *
 * @returns a function that ends the connection
 */
export function connectTo(folder: string, name: string, listener: SocketListener): () => void {
  let isWanted = true;
  let end: SocketEnd = "closed";
  const onError = ({ code = "" }: NodeJS.ErrnoException): void => {
    end = endsByCode[code] ?? "closed";
  };
  const onClose = (): void => {
    if (isWanted) listener.onClose(end);
  };
  let socket: Socket | undefined;
  let short: ReturnType<typeof pathOf> | undefined;
  try {
    short = pathOf(folder, name);
    const { path, release } = short;
    socket = connect(path).on("error", onError).once("close", release).once("close", onClose);
    socket.once("connect", () => {
      socket!.off("close", release).unref();
      release();
      if (listener.asker !== undefined) socket!.write(`${listener.asker}\n`);
      listener.onConnect?.();
    });
    socket.on("data", () => listener.onAnswer?.(socket!));
  } catch (error) {
    short?.release();
    onError(error as Error);
    void Promise.resolve().then(onClose);
  }
  return () => {
    isWanted = false;
    socket?.destroy();
  };
}
