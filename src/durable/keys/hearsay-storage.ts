/**
 * The module that `createPeer` loads for a data directory. Its file name is distinctive, so that it does not collide
 * with a file in an application's bundle.
 */
export { openKeys } from "./index.ts";
