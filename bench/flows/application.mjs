// An unchanged BullMQ application whose parents sum up the results of their children. Its parent process orders each turn.
import { FlowProducer, Worker } from "bullmq";

const flowsAtOnce = 16;
const connection = { host: "127.0.0.1", port: Number(process.argv[2]) };
const options = { connection, concurrency: 32, removeOnComplete: { count: 0 } };
const producer = new FlowProducer({ connection });
let onSum;
const sumUp = async (job) => Object.values(await job.getChildrenValues()).reduce((sum, value) => sum + value, 0);
const workers = [new Worker("parts", async ({ data }) => data.value, options), new Worker("totals", sumUp, options)];
workers[1].on("completed", (_job, sum) => onSum(sum));

/** @returns how many parents have got the results of all their children */
async function turn({ flows, children }) {
  const sums = [];
  const done = new Promise((resolve) => {
    onSum = (sum) => sums.push(sum) === flows && resolve();
  });
  const parts = Array.from({ length: children }, () => ({ name: "part", queueName: "parts", data: { value: 1 } }));
  let added = 0;
  const addSome = async () => {
    while (added++ < flows) await producer.add({ name: "total", queueName: "totals", children: parts });
  };
  await Promise.all([done, ...Array.from({ length: flowsAtOnce }, addSome)]);
  return { complete: sums.filter((sum) => sum === children).length };
}

await Promise.all([producer, ...workers].map((one) => one.waitUntilReady()));
process.on("message", async (order) => process.send(await turn(order)));
process.on("disconnect", () => process.exit());
process.send({});
