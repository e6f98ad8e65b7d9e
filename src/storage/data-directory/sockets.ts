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
import type { ProcessListener } from "../../api/data-directory.js";
import { removeIfPossible } from "./layout.js";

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
  // A container may have no temporary directory that it can write.
  if (!("deno" in process.versions) && existsSync("/proc/self/fd")) {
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
  onAsk(): void;
}

/** The socket of this process. It never keeps the process running. */
export class ProcessSocket {
  readonly #server: Server;
  /** With what each has sent, which is the name of a process that asks for the lock, and a line break. */
  readonly #connections = new Map<Socket, string>();

  private constructor({ isHolder, onAsk }: SocketOwner) {
    this.#server = createServer((socket) => {
      this.#connections.set(socket, "");
      socket.on("error", () => {}).on("close", () => this.#connections.delete(socket));
      socket.on("data", (bytes) => {
        this.#connections.set(socket, `${this.#connections.get(socket)}${bytes}`.slice(0, nameMax));
        onAsk();
      });
      socket.unref().write("\n");
      if (!isHolder()) socket.end();
    });
  }

  /** @throws the errors of Node.js as a rejection */
  static async listen(folder: string, name: string, owner: SocketOwner): Promise<ProcessSocket> {
    const socket = new ProcessSocket(owner);
    const server = socket.#server;
    const { path, release } = pathOf(folder, name);
    // In a cluster, as under pm2, the primary would otherwise own the socket, and keep it after this process has ended.
    await new Promise<void>((resolve, reject) =>
      server.on("error", reject).listen({ path, exclusive: true }, resolve),
    ).finally(release);
    server.unref();
    return socket;
  }

  /** The processes that ask for the lock. */
  get askers(): string[] {
    return [...this.#connections.values()].flatMap((text) => (text.endsWith("\n") ? text.trim() : []));
  }

  disconnectAll(): void {
    for (const socket of this.#connections.keys()) socket.destroy();
    this.#connections.clear();
  }

  /** Open connections stay. */
  stopListening(): void {
    this.#server.close();
  }

  close(): void {
    this.stopListening();
    this.disconnectAll();
  }
}

/** Connects to the socket of a process. The listener is called later. @returns a function that ends the connection */
export function connectTo(
  folder: string,
  name: string,
  listener: ProcessListener & { onConnect?(): void; readonly asker?: string },
): () => void {
  let isWanted = true;
  let hasEnded = false;
  const onError = ({ code }: NodeJS.ErrnoException): void => {
    hasEnded = code === "ECONNREFUSED" || code === "ENOENT";
  };
  const onClose = (): void => void (isWanted && listener.onClose(hasEnded));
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
    socket.on("data", () => listener.onAnswer?.());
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

/** Whether a process has ended. It does not wait for one that is stalled. */
export function hasEnded(folder: string, name: string): Promise<boolean> {
  return new Promise((resolve) => {
    const end = connectTo(folder, name, {
      onConnect() {
        end();
        resolve(false);
      },
      onClose: resolve,
    });
  });
}
