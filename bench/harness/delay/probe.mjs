// Measures the one-way delay between two hosts, which share a clock: probe.mjs send|receive RECEIVER_IP
// The receiver prints each delay in milliseconds. Both end when their standard input closes.
import { createSocket } from "node:dgram";
import { now } from "../clock.mjs";

const [role, ip] = process.argv.slice(2);
const port = 9_000;
const intervalMs = 100;
const socket = createSocket("udp4");

if (role === "send") setInterval(() => socket.send(String(now()), port, ip), intervalMs);
else socket.on("message", (sentAt) => console.log(String(now() - Number(sentAt)))).bind(port, ip);
process.stdin.on("end", () => process.exit()).resume();
