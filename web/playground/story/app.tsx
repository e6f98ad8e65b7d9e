import { useEffect, useMemo, useRef, useState } from "preact/hooks";
import { currentTheme, onThemeChange, toggleTheme } from "../../graph/theme-choice.ts";
import { classicPlaceOf, fragmentOf, placeOf } from "./address.ts";
import { Chapter } from "./chapter.tsx";
import { ClassicChapter } from "./classic/chapter.tsx";
import { classicSteps } from "./classic/steps.ts";
import { Ending } from "./ending.tsx";
import { Recorder } from "./recorder.ts";
import { steps } from "./steps.ts";

/** All steps: those about the classic system have letters, and those about Hearsay's own protocol have numbers. */
const stops = [
  ...classicSteps.map(({ letter, title }) => ({ name: letter, title })),
  ...[...steps, { title: "Break it yourself" }].map(({ title }, index) => ({ name: String(index + 1), title })),
].map((stop) => ({ ...stop, fragment: `#${stop.name}` }));

/** The page of the story: its steps, and links between them. */
export function App() {
  const [fragment, setFragment] = useState(location.hash);
  const place = placeOf(fragment);
  const classic = classicPlaceOf(fragment);
  const current = stops.findIndex(({ name }) => name === (classic?.step.letter ?? String(place.step)));
  const [theme, setTheme] = useState(currentTheme);
  useEffect(() => onThemeChange(setTheme), []);
  const [hasFailed, setHasFailed] = useState(false);
  /** The URL fragment of the latest choice, which plays from its start. Any other fragment jumps to its end. */
  const chosen = useRef<string | undefined>(undefined);
  const title = useRef<HTMLHeadingElement>(null);
  const recorder = useMemo(
    () =>
      new Recorder(new Worker(new URL("../worker.ts", import.meta.url), { type: "module" }), () => setHasFailed(true)),
    [],
  );

  useEffect(() => {
    const go = () => {
      setFragment(location.hash);
      if (location.hash !== chosen.current) chosen.current = undefined;
    };
    addEventListener("hashchange", go);
    return () => removeEventListener("hashchange", go);
  }, []);
  const isFirst = useRef(true);
  useEffect(() => {
    // Screen readers and keyboard users start each step at its title.
    if (!isFirst.current) title.current?.focus();
    isFirst.current = false;
  }, [current]);

  const step = classic === undefined ? steps[place.step - 1] : undefined;
  const code = (classic?.step ?? step)?.code;
  return (
    <div class="page">
      <header class="top">
        <h1>
          <img src="./icon.svg" alt="" width="22" height="22" /> How gossip works
        </h1>
        <nav aria-label="Steps">
          {stops.map(({ name, title, fragment }, index) => (
            <a
              key={title}
              href={fragment}
              title={title}
              aria-label={`Step ${name}: ${title}`}
              aria-current={index === current ? "step" : undefined}
            >
              {name}
            </a>
          ))}
        </nav>
        <a href="./manual.html">Manual</a>
        <button
          type="button"
          class="round"
          aria-label={theme === "dark" ? "Light theme" : "Dark theme"}
          onClick={toggleTheme}
        >
          {theme === "dark" ? "☀" : "☾"}
        </button>
      </header>
      <main>
        <h2 ref={title} tabIndex={-1}>
          {stops[current]!.name}. {stops[current]!.title}
        </h2>
        {hasFailed ? <p role="alert">This browser can’t run the simulator.</p> : null}
        {classic !== undefined ? (
          <ClassicChapter {...classic} next={stops[current + 1]!} />
        ) : step === undefined ? (
          <Ending />
        ) : (
          <Chapter
            key={place.step}
            step={step}
            choices={place.choices}
            isFresh={location.hash === chosen.current}
            recorder={recorder}
            onChoose={(choice) => {
              chosen.current = fragmentOf({ ...place, choices: [...place.choices, choice] });
              location.hash = chosen.current;
            }}
          />
        )}
      </main>
      {code === undefined ? null : (
        <footer>
          <span>
            The code behind this step: <a href={`./code/${code.replaceAll("/", "-")}.html`}>{code.split("/").at(-1)}</a>
          </span>
          {step === undefined ? null : (
            <span>
              The research behind it:{" "}
              {step.papers.map(({ name, address }, index) => (
                <span key={name}>
                  {index === 0 ? "" : ", "}
                  <a href={address}>{name}</a>
                </span>
              ))}
            </span>
          )}
        </footer>
      )}
    </div>
  );
}
