import { emitKeypressEvents } from "node:readline";
import { PassThrough } from "node:stream";
import { createLogUpdate } from "log-update";
import { expect, test } from "vitest";
import { frameOf } from "../../../src/operate/cli/terminal/screen.ts";
import { keyName } from "../../../src/operate/cli/terminal/terminal.ts";

const esc = "\u001b";

test("a view stays in its place when the last line that changes becomes empty", () => {
  let row = 0;
  const write = (text: string) => {
    for (const [, count, way] of text.replaceAll(esc, "^").matchAll(/\^\[(\d*)([AB])|\n/g)) {
      row += (way === "A" ? -1 : 1) * Number(count || 1);
    }
  };
  const draw = createLogUpdate({ write, columns: 80, rows: 24 } as never, { showCursor: true });
  draw(frameOf(["head", "one", "two", "keys"]));
  draw(frameOf(["head", "three", "", "keys"]));
  expect(row).toBe(4);
});

test.each([
  ["aK \u0003", ["a", "k", " ", "ctrl-c"]],
  [`t${esc}[A${esc}[A${esc}OD${esc}[Bq`, ["t", "up", "up", "left", "down", "q"]],
  [`${esc}[1;5A${esc}[6~${esc}OP${esc}[[A${esc}k${esc}`, []],
])("the keys in %j are %j", (chunk, keys) => {
  const input = new PassThrough();
  const names: (string | undefined)[] = [];
  emitKeypressEvents(input);
  input.on("keypress", (text, key) => names.push(keyName(text, key)));
  // A slow connection may split an escape sequence at any byte.
  for (const character of chunk) input.emit("data", character);
  expect(names.filter((name) => name !== undefined)).toEqual(keys);
});
