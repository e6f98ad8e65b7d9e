/**
 * The code of the replica's thread. An application's bundler would not copy a file that only a `Worker` loads, so the build
 * replaces this module with one that has that code as a string: see `tools/build/embed-thread.ts`.
 */

/** A program, or where to find it. */
export const threadSource: string | URL = new URL(import.meta.url.replace(/-source(\.\w+)$/, "$1"));
