/** Typed queues. It is only compiled. Each line after `@ts-expect-error` is a mistake that the compiler must find. */
import { type BackoffOptions, createPeer, json } from "hearsay";
import { type Job, openQueue } from "hearsay/queue";

interface Mail {
  to: string;
}

const backoff: BackoffOptions = { initialMs: 1_000 };
const mail = await openQueue<Mail>(await createPeer<{ news: string }>(), "mail");
(await mail.add(json({ to: "ann" }), { backoff })) satisfies string;
mail.work((job: Job<Mail>) => job.json().to);
for await (const job of mail.failed()) job.json().to satisfies string;
// @ts-expect-error
await mail.add(json({ to: 1 }));
// @ts-expect-error
await mail.add({ to: "ann" });
// @ts-expect-error
await mail.add("ann");
// @ts-expect-error
await mail.add(json({ to: "ann" }), { delay: 1 });
// @ts-expect-error
mail.work((job) => job.json().from);

const untyped = await openQueue(await createPeer(), "anything");
for (const payload of ["text", new Uint8Array(1), json([1])]) await untyped.add(payload);
untyped.work((job) => job.json<Mail>().to);
