/** Chooses how a native peer, seed or command proves that it belongs to its network. */

import { isConfined } from "../peer/net/security/exposure.ts";
import { pollPeriodically } from "../peer/net/security/file-polling.ts";
import type { Identity } from "../peer/net/security/keys.ts";
import { securityOf } from "../peer/net/security/options.ts";
import { checkRuntime } from "../peer/net/security/runtime-support.ts";
import { authorityOf } from "../peer/net/security/secret.ts";
import { trustSecrets } from "../peer/net/security/secret-trust.ts";
import { Security } from "../peer/net/security/security.ts";
import { currentUser, userSecret } from "../peer/storage/user-secret.ts";

/** Like {@link securityOf}, but a program without credentials gets the user's secret. Only `insecure` gives none. */
export const nativeSecurity: typeof securityOf = async (options, identity, ...more) =>
  isConfined(options) ? userSecurity(identity) : securityOf(options, identity, ...more);

/** Proves the user's secret, and changes to a new one if another process has generated it. */
export async function userSecurity(identity: Identity): Promise<Security> {
  checkRuntime("secret");
  const trustOf = async (...secrets: string[]) => trustSecrets(identity, await Promise.all(secrets.map(authorityOf)));
  const user = currentUser();
  const { secret, obstacle } = await userSecret();
  if (obstacle !== undefined) return new Security(await trustOf(secret), `this process alone, because ${obstacle}`);
  const security = new Security(await trustOf(secret), "this user");
  // The former secret stays accepted, to keep existing links.
  security.onClose = keepUserSecret(user, secret, async (...secrets) => security.replace(await trustOf(...secrets)));
  return security;
}

/**
 * Writes the user's secret back when it is deleted. Systems delete old files in /tmp, and a later process would then
 * generate another secret. If such a process was faster, its secret wins.
 *
 * @param user - whose secret it is. After `setuid`, the process must neither give it to its new user, nor take theirs
 * @returns a function that stops this
 */
function keepUserSecret(
  user: number | undefined,
  secret: string,
  onReplaced: (next: string, former: string) => Promise<void>,
): () => void {
  let current = secret;
  return pollPeriodically(async () => {
    if (currentUser() !== user) return;
    const stored = await userSecret(current);
    if (stored.obstacle !== undefined || stored.secret === current) return;
    await onReplaced(stored.secret, current);
    current = stored.secret;
  });
}
