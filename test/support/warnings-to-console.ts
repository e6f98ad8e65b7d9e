/**
 * Many tests provoke a warning on purpose, which Node.js writes to stderr. On the console it belongs to its test, so
 * that a run of many files shows it only if that test fails.
 */
const printer = process.listeners("warning").find(({ name }) => name === "onWarning");

// A worker runs this file again for each test file, and has then replaced the printer already.
if (printer !== undefined) process.off("warning", printer).on("warning", (warning) => console.warn(String(warning)));

export {};
