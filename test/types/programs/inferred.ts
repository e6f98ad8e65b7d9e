// A service that leaves its types to the compiler, whose declarations must then name them.
import { createPeer, createSeed, json, type Peer, peerDefaults, splitAddress } from "hearsay";
import { openQueue, type Queue } from "hearsay/queue";

export const peer = await createPeer<{ news: { title: string } }>();
export const mail = await openQueue<{ to: string }, number>(peer, "mail");

export class Jobs<Value> {
  constructor(readonly queue: Queue<Value>) {}
  find = (id: string) => this.queue.get(id);
  data = async (id: string) => (await this.queue.get(id))?.data;
  copy = async (id: string) => ({ ...(await this.queue.get(id))! });
  add = () => this.queue.add;
  work = () => this.queue.work;
}
export const found = await mail.get("1");
export const copy = { ...found! };
export const lists = [mail.list("waiting"), mail.failed()] as const;
export const members = { ...mail };
export const payload = json({ to: "ann" });

export const survey = await peer.topics();
export const flag = { ...peer.latest("flags").get("dark")! };
export const methods = ({ publish, request, answer, work, follow, owner, listen, ask }: Peer) => ({
  ...{ publish, request, answer, work, follow, owner, listen, ask },
});
export const tuning = { ...peerDefaults };
export const parts = splitAddress(peer.address);
export const registered = (await createSeed()).registrations();
