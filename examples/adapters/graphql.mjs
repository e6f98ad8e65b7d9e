/** A GraphQL subscription resumes after the last event that its client has seen. In production, each peer has its own process. */
import { withFilter } from "graphql-subscriptions";
import { createPeer } from "hearsay";
import { HearsayPubSub } from "hearsay/graphql";

const peer = await createPeer();
const pubsub = new HearsayPubSub(peer);
for (const id of [1, 2, 3]) await pubsub.publish("POSTED", { posted: { id } });

const other = await createPeer({ peers: [peer.address] });
const remembering = new HearsayPubSub(other, { history: "retained" });
const resolvers = {
  Subscription: {
    posted: {
      subscribe: withFilter(
        () => remembering.asyncIterableIterator("POSTED"),
        ({ posted }, { after }) => posted.id > after,
      ),
    },
  },
};

// A GraphQL server makes this call for `subscription { posted(after: 1) { id } }`.
const events = await resolvers.Subscription.posted.subscribe(undefined, { after: 1 });
console.log((await events.next()).value, (await events.next()).value);
await events.return();
for (const one of [other, peer]) await one.close();
