/** Two Aedes brokers act as one. In production, each peer has its own process. */
import { Aedes } from "aedes";
import { createPeer } from "hearsay";
import { mqemitter } from "hearsay/mqemitter";

const peer = await createPeer();
const other = await createPeer({ peers: [peer.address] });
const broker = await Aedes.createBroker({ mq: mqemitter({ peer }) });
const otherBroker = await Aedes.createBroker({ mq: mqemitter({ peer: other }) });

const opened = new Promise((resolve) => {
  broker.subscribe("doors/+", (packet, done) => done(resolve(packet)));
});
otherBroker.publish({ topic: "doors/7", payload: "open" });
const { topic, payload } = await opened;
console.log(topic, "is", payload.toString());

for (const one of [broker, otherBroker]) await new Promise((resolve) => one.close(resolve));
for (const one of [peer, other]) await one.close();
