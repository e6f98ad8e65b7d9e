// Prints the CPU time in milliseconds until a peer without options has started, and until a second has linked to it.
const begun = process.cpuUsage();
const usedMs = () => {
  const { user, system } = process.cpuUsage(begun);
  return (user + system) / 1_000;
};

const { createPeer } = await import(process.argv[2]);
const first = await createPeer();
const startedMs = usedMs();
const second = await createPeer({ peers: [first.address] });
const linkedMs = usedMs();
if (second.neighbors().length !== 1) throw new Error("the second peer has not linked to the first");
console.log(JSON.stringify({ startedMs, linkedMs }));
await Promise.all([first.close(), second.close()]);
