/** What `createPeer` loads for a data directory. Its name must not be that of a file in an application's bundle. */
export { storeDirectory } from "./file-storage.js";
