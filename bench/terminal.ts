/** Runs a command in a terminal of 80 by 24 characters, which tmux emulates, and shows its screen as a web page. */
import { execFileSync } from "node:child_process";
import { join } from "node:path";

const colors: Record<string, string> = { 31: "#ff7b72", 32: "#56d364", 33: "#e3b341" };
const pageStyle = `body { background: #0d1117; }
pre {
  display: inline-block; width: 80ch; margin: 0; padding: 16px 20px;
  font: 14px/18px "DejaVu Sans Mono", monospace; color: #e6edf3;
}`;

/** A tmux server with one window. Its socket is in `cwd`, so the user's own sessions are not affected. */
export class Terminal {
  readonly #cwd: string;

  constructor(command: string, cwd: string) {
    this.#cwd = cwd;
    this.#tmux("new-session", "-d", "-x", "80", "-y", "24", "-c", cwd, `env -u NO_COLOR ${command}`);
  }

  type(key: string): void {
    this.#tmux("send-keys", key);
  }

  /** The screen, without colors. */
  text(): string {
    return this.#tmux("capture-pane", "-p");
  }

  /** The screen, in a `pre` element. Only the styles that the live view uses are kept. */
  html(): string {
    const style = { weight: "normal", opacity: 1, color: "inherit" };
    const pieces = this.#tmux("capture-pane", "-p", "-e").trimEnd().split("\u001b[");
    const spans = pieces.map((piece, index) => {
      const end = index === 0 ? -1 : piece.indexOf("m");
      for (const code of end < 0 ? [] : piece.slice(0, end).split(";")) {
        if (code === "0") Object.assign(style, { weight: "normal", opacity: 1, color: "inherit" });
        else if (code === "1") style.weight = "bold";
        else if (code === "2") style.opacity = 0.65;
        else if (code.startsWith("3")) style.color = colors[code] ?? "inherit";
      }
      const text = piece
        .slice(end + 1)
        .replaceAll("&", "&amp;")
        .replaceAll("<", "&lt;");
      return `<span style="font-weight:${style.weight};opacity:${style.opacity};color:${style.color}">${text}</span>`;
    });
    return `<meta charset="utf-8"><style>${pageStyle}</style><pre>${spans.join("")}</pre>`;
  }

  /** Ends the server, which hangs up on the command. */
  close(): void {
    this.#tmux("kill-server");
  }

  #tmux(...args: string[]): string {
    const server = ["-u", "-f", "/dev/null", "-S", join(this.#cwd, "tmux.socket")];
    return execFileSync("tmux", [...server, ...args], { encoding: "utf8" });
  }
}
