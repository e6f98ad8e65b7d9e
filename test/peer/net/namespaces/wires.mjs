// Carries packets between network namespaces in user space, because a kernel without netem can't add delay or loss.
//
// Each namespace has a TUN device whose file descriptor this process inherits. The arguments are those descriptors, in
// the order of the addresses: 10.77.0.1, 10.77.0.2, … or fd77::1, fd77::2, … It forwards whole IP packets, so TCP sees
// real loss, delay and reordering, and retransmits as usual.
import { read, writeSync } from "node:fs";

const ends = process.argv.slice(2).map(Number);
/** `cuts` lists the blocked directions as [from, to] pairs of namespace numbers. */
let state = { delayMs: 0, jitterMs: 0, lossShare: 0, cuts: [] };
let isCut = new Set();
const counts = { carried: 0, lost: 0, cut: 0 };

process.on("message", ({ call, next }) => {
  if (next !== undefined) {
    state = next;
    isCut = new Set(next.cuts.map(([from, to]) => from * ends.length + to));
  }
  process.send({ call, counts });
});
process.on("disconnect", () => process.exit());
for (const from of ends.keys()) listen(from, Buffer.alloc(65_536));
process.send({ call: 0, counts });

/** Each pending read occupies a thread, so the parent sets UV_THREADPOOL_SIZE. */
function listen(from, buffer) {
  read(ends[from], buffer, 0, buffer.length, null, (error, length) => {
    if (error === null) carry(from, Uint8Array.prototype.slice.call(buffer, 0, length));
    else if (error.code !== "EAGAIN" && error.code !== "EINTR" && error.code !== "EBADFD") throw error;
    // A device that is not up yet has nothing to read.
    if (error === null) listen(from, buffer);
    else setTimeout(() => listen(from, buffer), 20);
  });
}

function carry(from, packet) {
  // Route by the last byte of the destination address. IPv6 multicast packets (ff02::…) are dropped.
  const to = packet[0] >> 4 === 4 ? packet[19] - 1 : packet[24] === 0xfd ? packet[39] - 1 : -1;
  if (ends[to] === undefined) return;
  if (isCut.has(from * ends.length + to)) counts.cut++;
  else if (Math.random() < state.lossShare) counts.lost++;
  else {
    counts.carried++;
    const { delayMs, jitterMs } = state;
    setTimeout(deliver, delayMs + jitterMs * (2 * Math.random() - 1), to, packet);
  }
}

function deliver(to, packet) {
  try {
    writeSync(ends[to], packet);
  } catch {
    // The device is down or its queue is full, so the packet is lost.
  }
}
