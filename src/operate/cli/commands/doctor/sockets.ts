/** Checks whether a data directory can hold the sockets of its processes. */
import { randomUUID } from "node:crypto";
import { existsSync } from "node:fs";
import { join } from "node:path";
import { layoutOf, removeIfPossible } from "../../../../peer/storage/data-directory/layout.ts";
import { ProcessSocket, socketNameOf } from "../../../../peer/storage/data-directory/sockets.ts";
import { UnfitFolderError, unfitRemedy } from "../../../../peer/storage/data-directory/unfit-folder.ts";
import type { Findings } from "./findings.ts";

/** Creates a socket as a process would, and removes it. Nothing else tells what a file system allows. */
export async function checkSockets(path: string, findings: Findings): Promise<void> {
  const { processes } = layoutOf(path);
  const folder = existsSync(processes) ? processes : path;
  const name = randomUUID();
  const socket = new ProcessSocket({ isHolder: () => false, onAsk() {} });
  try {
    await socket.listen(folder, name);
  } catch (error) {
    // Any other error means that the folder is missing, or that this command can't write to it at all.
    if (!(error instanceof UnfitFolderError)) return;
    const text = `the data directory ${path} can't be used: ${error.problem}`;
    findings.problem("settings", { cause: "no-sockets", text, remedy: unfitRemedy });
  } finally {
    socket.close();
    removeIfPossible(join(folder, socketNameOf(name)));
  }
}
