/** A process with a Socket.IO server, to be stopped by a test. */
import { createPeer } from "hearsay";
import { createAdapter } from "hearsay/socket.io";
import { Server } from "socket.io";

// Without a pause, a stopped server counts as dead within the timeout of a request.
const peer = await createPeer({ peers: [process.argv[2]], listen: { host: "127.0.0.1" }, maxPauseMs: 0 });
const io = new Server({ adapter: createAdapter(peer) });
io.on("ask", (answer) => answer("never, when stopped"));
io.listen(0);
io.httpServer.on("listening", () => process.send(io.httpServer.address().port));
