import { readFileSync } from "node:fs";
import { SaxesParser } from "saxes";
import { describe, expect, test } from "vitest";
import { escaped } from "../../../src/sim/trace/spacetime-svg.ts";
import { experiments } from "../../../tools/lab/experiments/registry.ts";
import { figureText, fitted } from "../../../tools/lab/picture/elements.ts";
import type { Panel, Picture } from "../../../tools/lab/picture/picture.ts";
import { svgOf } from "../../../tools/lab/picture/svg.ts";

/** The texts of a file that is well-formed; throws for any other. */
function textsOf(svg: string): string[] {
  const texts: string[] = [];
  let depth = 0;
  const parser = new SaxesParser({ xmlns: true });
  parser.on("error", (error) => {
    throw error;
  });
  parser.on("opentag", ({ name }) => {
    if (name === "text") depth++;
  });
  parser.on("closetag", ({ name }) => {
    if (name === "text") depth--;
  });
  parser.on("text", (text) => {
    if (depth > 0) texts.push(text);
  });
  parser.write(svg).close();
  return texts;
}

const bars: Panel = {
  title: "bars <&>",
  x: { label: "who", kind: "names" },
  y: { label: "messages per peer", kind: "linear" },
  series: [
    {
      label: "ours",
      whose: "ours",
      mark: "bar",
      points: [
        ["a", 1],
        ["b", 0],
      ],
    },
    { label: "published", whose: "published", mark: "bar", points: [["a", 2.5]] },
  ],
  limits: [{ label: "most", at: 2 }],
};
const lines: Panel = {
  title: "lines",
  x: { label: "k", kind: "linear", min: 1 },
  y: { label: "share of all", kind: "log", isShare: true },
  series: [
    {
      label: "ours",
      whose: "ours",
      mark: "line",
      points: [
        [1, 0.2],
        [2, 0.01],
      ],
    },
    {
      label: "published",
      whose: "published",
      mark: "line",
      points: [
        [1, 0.18],
        [2, 0.012],
      ],
    },
  ],
};
const picture: Picture = { title: "A & B", subtitle: '"quoted"', source: "somebody, 1987", panels: [bars, lines] };

describe("an SVG chart", () => {
  test("is well-formed, and has a title, axes with units, a legend, limits, values and a source", () => {
    const texts = textsOf(svgOf(picture));
    const wanted = [
      "A & B",
      '"quoted"',
      "bars <&>",
      "messages per peer",
      "share of all",
      "k",
      "ours",
      "published",
      "most",
    ];
    expect(texts).toEqual(expect.arrayContaining([...wanted, "limit", "2.5", "10 %", "published: somebody, 1987"]));
  });

  test("has light and dark themes, and distinguishes series by more than color", () => {
    const svg = svgOf(picture);
    expect(svg).toContain("prefers-color-scheme:dark");
    expect(svg).toContain("url(#hatch-published)");
    expect(svg).toContain('stroke-dasharray="7 5"');
    expect(svg).toMatch(/aria-label="A &amp; B"/);
  });

  test("draws many named bars horizontally, and grows in height to fit them", () => {
    const points = Array.from({ length: 20 }, (_, index) => [`figure ${index}`, index / 10] as const);
    const long = { ...bars, series: [{ label: "ours", whose: "ours", mark: "bar", points } as const] };
    const height = (panel: Panel) => Number(/ height="(\d+)/.exec(svgOf({ ...picture, panels: [panel] }))![1]);
    expect(height(long)).toBeGreaterThan(height(bars));
    expect(textsOf(svgOf({ ...picture, panels: [long] }))).toEqual(expect.arrayContaining(["figure 0", "figure 19"]));
  });

  test.each(experiments.map((one) => [one.name, one] as const))(
    "%s renders with all figures, and with none",
    (name, experiment) => {
      const row = (figure: string, median: number) =>
        ({
          experiment: name,
          figure,
          peers: 100,
          runs: 1,
          median,
          p99: median,
          published: 1,
          source: "s",
          goal: 1,
          met: true,
        }) as const;
      for (const rows of [[], [row("rmr-flood", 3), row("residue-k1", 0), row("false-deaths-of-swim", Number.NaN)]]) {
        const svg = svgOf(experiment.picture(rows));
        expect(textsOf(svg).length).toBeGreaterThan(3);
        expect(svg).not.toMatch(/NaN|Infinity|undefined/);
      }
    },
  );
});

test("the charts of the experiments page exist, and are well-formed", () => {
  const page = readFileSync("docs/internals/experiments.md", "utf8");
  const paths = [...page.matchAll(/!\[[^\]]+\]\((experiments\/[a-z]+\.svg)\)/g)].map(([, path]) => path!);
  expect(paths.length).toBeGreaterThan(3);
  for (const path of paths)
    expect(textsOf(readFileSync(`docs/internals/${path}`, "utf8")).length, path).toBeGreaterThan(10);
});

test.each(experiments.map(({ name }) => name))("%s appears on the experiments page", (name) => {
  expect(readFileSync("docs/internals/experiments.md", "utf8")).toContain(`npm run lab -- ${name}`);
});

describe("text in a chart", () => {
  test("XML special characters are escaped, and long strings are truncated", () => {
    expect(escaped(`<a b="c">&`)).toBe("&lt;a b=&quot;c&quot;&gt;&amp;");
    expect(fitted("short", 12, 200)).toBe("short");
    expect(fitted("much too long", 12, 40)).toMatch(/^\w+.*…$/);
  });

  test("characters that XML forbids, including lone surrogates, are replaced, and others are kept", () => {
    for (const text of ["\0", "\u0001", "\v", "\u001f", "\ud800", "\udc00", "\ufffe", "\uffff"]) {
      expect(escaped(`a${text}b`)).toBe("a\ufffdb");
      expect(textsOf(svgOf({ title: `a${text}b`, subtitle: "", source: null, panels: [bars] }))).toContain("a\ufffdb");
    }
    for (const text of ["\t", "\n", "\r", "\u007f", "ä", "\ud7ff", "\ue000", "\ufffd", "\u{1f600}", "\u{10ffff}"]) {
      expect(escaped(text)).toBe(text);
    }
    // A pair that is cut in two.
    expect(escaped(fitted("\u{1f600}".repeat(9), 12, 40))).not.toMatch(/[\ud800-\udfff]/u);
  });

  test.each([
    [0.00391, false, "0.004"],
    [0.0391, false, "0.0391"],
    [1908.4, false, "1,908"],
    [0.971, true, "97.1 %"],
    [0, false, "0"],
  ])("%s as a figure (share: %s) is %s", (value, isShare, text) => {
    expect(figureText(value, isShare)).toBe(text);
  });
});
