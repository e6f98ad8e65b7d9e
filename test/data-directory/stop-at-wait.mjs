// Freezes `hearsay queue recover` when it begins to wait, so that a test need not race against that wait.
const write = process.stderr.write.bind(process.stderr);
process.stderr.write = (text, ...rest) => {
  const result = write(text, ...rest);
  if (String(text).includes("for the missing voters")) process.kill(process.pid, "SIGSTOP");
  return result;
};
