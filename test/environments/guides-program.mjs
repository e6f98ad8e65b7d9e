// A server that follows the guides on settings, presence and ask. It takes commands from guides.system.test.ts.
import { setImmediate as nextTurn } from "node:timers/promises";
import { createPeer, json } from "hearsay";

const { name, file, users, ...options } = JSON.parse(process.argv[2]);
const faults = [];
const peer = await createPeer({ ...options, tags: { name } });
peer.on("storage", ({ message }) => faults.push(message));
peer.answer("jobs", (question) => `${name}: ${question.text()}`);

const settings = peer.latest("settings", { file });
settings.setDefault("key 0", json("default"));
const rooms = peer.presence("room:*");
const roomOf = (user) => peer.presence(`room:${user % 100}`);

async function inTurns(count, call) {
  for (let index = 0; index < count; index++) {
    call(index);
    if (index % 500 === 0) await nextTurn();
  }
}

// Requests run continuously, so that each restart overlaps some.
let asked = 0;
async function ask() {
  const question = `question ${++asked} of ${name}`;
  const { answers, missing } = await peer.ask("jobs", question);
  for (const answer of answers) {
    if (answer.text() !== `${answer.peer.tags.name}: ${question}`) faults.push(`${answer.text()} for ${question}`);
  }
  for (const { reason } of missing) if (reason === "timeout") faults.push(`${question} has timed out`);
  return answers.map((answer) => answer.peer.tags.name).sort();
}
const asking = setInterval(() => ask().catch(({ code, message }) => code === "closed" || faults.push(message)), 100);

const orders = {
  async start() {
    await Promise.all([settings.ready(), rooms.ready()]);
    await inTurns(users, (user) => roomOf(user).track(`user ${user}`, name));
  },
  async write(values) {
    await inTurns(values.length, (index) => {
      const [key, value] = values[index];
      if (value === null) settings.delete(key);
      else settings.set(key, json(value));
    });
    await settings.flush();
  },
  untrack: (user) => roomOf(user).untrack(`user ${user}`),
  ask,
  counts: () => [settings.entries().length, rooms.list().length],
  settings: () => settings.entries().map((value) => `${value.key}=${value.json()}`),
  users: () => rooms.list().map((user) => `${user.peer.tags.name} ${user.map} ${user.key}=${user.text()}`),
  async close() {
    clearInterval(asking);
    await peer.close();
  },
};
process.on("message", async ([order, argument]) => process.send({ result: await orders[order](argument), faults }));
process.on("disconnect", () => process.exit());
