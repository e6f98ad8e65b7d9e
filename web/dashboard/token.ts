/** Keeps the endpoint's token in the session storage, so that it is gone when the tab is closed. */
const place = "hearsay-token";

/** Removes the token of a link from the address bar, where screenshots and copied URLs would show it, and returns it. */
export function takeLinkToken(): string | undefined {
  // The format is that of src/operate/http/link.ts.
  const [, token, path] = /^\/token\/([0-9a-f]{32})(\/.*)$/.exec(location.pathname) ?? [];
  if (token !== undefined) history.replaceState(null, "", `${path}${location.search}${location.hash}`);
  return token;
}

/** The token that was entered in this tab. Undefined if there is none. */
export function storedToken(): string | undefined {
  try {
    return sessionStorage.getItem(place) ?? undefined;
  } catch {
    // The browser allows no storage. The page asks for the token again after a reload.
    return undefined;
  }
}

/** Keeps a token. Undefined deletes it. */
export function storeToken(token: string | undefined): void {
  try {
    if (token === undefined) sessionStorage.removeItem(place);
    else sessionStorage.setItem(place, token);
  } catch {
    // The browser allows no storage.
  }
}
