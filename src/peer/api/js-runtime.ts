/**
 * The differences of Bun and Deno from Node.js that only the runtime's name reveals. Check this list when one of them has
 * a new release. The simulator also loads this file, in browsers, which have no `process`.
 */

/** The versions of the runtime and its parts. Bun and Deno also name a version of Node.js. */
export const runtimeVersions: Readonly<Record<string, string | undefined>> = globalThis.process?.versions ?? {};

const isBun = runtimeVersions.bun !== undefined;
const isDeno = runtimeVersions.deno !== undefined;
const isNode = !isBun && !isDeno;

/** Each runtime limits its heap in its own way. */
export const runtimeName: "node" | "bun" | "deno" = isBun ? "bun" : isDeno ? "deno" : "node";

/** Deno polls its sockets only once in 61 immediates, or when it has to wait for a timer. */
export const pollsAfterImmediate: boolean = !isDeno;

/** Bun's `process.getActiveResourcesInfo` omits immediates. */
export const listsImmediates: boolean = !isBun;

/** Deno prompts for all permissions before it reads `/proc`. */
export const mayReadProc: boolean = !isDeno;

/** Bun and Deno have their own TLS libraries, which read no trust settings and have their own order of key exchanges. */
export const hasOpenSsl: boolean = isNode;

/**
 * Only Node.js is known to give the kernel all bytes before a socket's write buffer is empty, and to keep unread bytes
 * when the other side resets the connection.
 */
export const hasNodeSockets: boolean = isNode;

/** Bun and Deno may ignore the flag `O_DSYNC`. */
export const obeysSyncFlag: boolean = isNode;

/** Node.js closes the file descriptors of a thread that ends. Bun and Deno may not. */
export const closesDescriptorsOfThreads: boolean = isNode;
