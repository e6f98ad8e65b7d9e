import { render } from "preact";
import { ActionClient } from "./action-client.js";
import { App } from "./app.js";
import { Endpoint } from "./endpoint.js";
import { EndpointFollower } from "./follow.js";
import { followLocation } from "./location.js";
import { connection } from "./state.js";
import { storedToken, storeToken, takeLinkToken } from "./token.js";

const linkToken = takeLinkToken();
const endpoint = new Endpoint(new URL(".", document.baseURI).href, linkToken ?? storedToken());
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

const page = document.getElementById("page")!;
page.replaceChildren();
followLocation();
render(<App endpoint={endpoint} actionClient={actionClient} onToken={follow} />, page);
follow(endpoint.token);
