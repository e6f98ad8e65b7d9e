import { useLayoutEffect, useRef, useState } from "preact/hooks";

/** A form for the endpoint's token. Shown after the status 401. */
export function TokenForm(props: { readonly wasRefused: boolean; readonly onToken: (token: string) => void }) {
  const [token, setToken] = useState("");
  const field = useRef<HTMLInputElement>(null);
  useLayoutEffect(() => field.current?.focus(), []);
  const onSubmit = (event: Event) => {
    event.preventDefault();
    if (token.trim() !== "") props.onToken(token.trim());
  };
  return (
    <form class="token" onSubmit={onSubmit}>
      <h2>This endpoint requires a token</h2>
      <p>
        Open the link that the process at <b>{location.host}</b> printed at its latest start. If it was given a token,
        that is in the variable <code>HEARSAY_HTTP_TOKEN</code>, or in a file.
      </p>
      <label for="token">Token</label>
      <input
        ref={field}
        id="token"
        aria-describedby="token-fate"
        type="password"
        autocomplete="off"
        value={token}
        aria-invalid={props.wasRefused}
        onInput={({ currentTarget }) => setToken(currentTarget.value)}
      />
      {props.wasRefused ? (
        <p class="bad" role="alert">
          Invalid token. Paste it without quotes or spaces.
        </p>
      ) : null}
      <button type="submit" disabled={token.trim() === ""}>
        Sign in
      </button>
      <p class="why" id="token-fate">
        This page keeps the token until you sign out or close the tab, and sends it only to this endpoint.
      </p>
    </form>
  );
}
