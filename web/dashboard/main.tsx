import { render } from "preact";
import { ActionClient } from "./action-client.ts";
import { App } from "./app.tsx";
import { Endpoint } from "./endpoint.ts";
import { EndpointFollower } from "./follow.ts";
import { followLocation } from "./location.ts";
import { connection } from "./state.ts";
import { storedToken, storeToken, takeLinkToken } from "./token.ts";

const linkToken = takeLinkToken();
const endpoint = new Endpoint(new URL(".", document.baseURI).href, linkToken ?? storedToken(), askForToken);
let follower = new EndpointFollower(endpoint);
const actionClient = new ActionClient(endpoint, () => follower.refresh());

function follow(token: string | undefined): void {
  follower.stop();
  endpoint.token = token;
  storeToken(token);
  connection.value = { type: "loading" };
  follower = new EndpointFollower(endpoint);
  void follower.run();
}

/** Any request can be the first to be refused, because the endpoint's token may change while the page is open. */
function askForToken(): void {
  follower.stop();
  storeToken(undefined);
  connection.value = { type: "token-wanted", wasRefused: endpoint.token !== undefined };
}

/** The reload discards all that the page has read with the token. */
function signOut(): void {
  storeToken(undefined);
  location.reload();
}

const page = document.getElementById("page")!;
page.replaceChildren();
followLocation();
render(<App endpoint={endpoint} actionClient={actionClient} onToken={follow} onSignOut={signOut} />, page);
follow(endpoint.token);
