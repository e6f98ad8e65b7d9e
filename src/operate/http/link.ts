/**
 * The link of an endpoint that has generated its token, such as `http://127.0.0.1:8080/token/0123…/`. The token is in
 * the path, so that the same link opens the dashboard and is the base URL for `fetch`, `curl` and `hearsay top`.
 */

/** A link's token has this many random bytes, in hexadecimal. */
export const linkTokenBytes = 16;

const linkPattern = new RegExp(`^/token/([0-9a-f]{${2 * linkTokenBytes}})(/.*)$`, "s");

/** The link for a token. @param url - the endpoint's address, with its last slash */
export function linkOf(url: string, token: string): string {
  return `${url}token/${token}/`;
}

/** Separates the token of a link from the rest of a path. Any other path stays as it is. */
export function splitLink(fullPath: string): { readonly token: string | undefined; readonly path: string } {
  const [, token, path = fullPath] = linkPattern.exec(fullPath) ?? [];
  return { token, path };
}
