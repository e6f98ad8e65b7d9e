// Runs the swarm of a copy of dist/ until a promise is broken. Prints which, and by which number; nothing when none is.
const [folder, promise, runsMax, first = 1] = process.argv.slice(2);
const { runScenario, swarmScenario } = await import(`${folder}/sim/index.js`);

for (let number = Number(first); number < Number(first) + Number(runsMax); number++) {
  let found;
  try {
    // The numbers in list.ts are those of scenarios whose work takes no time.
    found = runScenario(swarmScenario(number, { without: ["overload"] })).violations[0]?.promise;
  } catch (error) {
    found = `error: ${error.message}`;
  }
  if (found === undefined || (found !== promise && promise !== "any")) continue;
  console.log(JSON.stringify({ number, promise: found }));
  break;
}
