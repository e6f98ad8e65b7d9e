import { useEffect, useMemo, useRef, useState } from "preact/hooks";
import { theme, toggleTheme } from "../../graph/theme.js";
import { fragmentOf, placeOf } from "./address.js";
import { Chapter } from "./chapter.js";
import { Ending } from "./ending.js";
import { Recorder } from "./recorder.js";
import { steps } from "./steps.js";

/** The page of the story: eight steps, and links between them. */
export function App() {
  const [place, setPlace] = useState(() => placeOf(location.hash));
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
      setPlace(placeOf(location.hash));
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
  }, [place.step]);

  const step = steps[place.step - 1];
  const titles = [...steps.map(({ title }) => title), "Break it yourself"];
  return (
    <div class="page">
      <header class="top">
        <h1>
          <img src="./icon.svg" alt="" width="22" height="22" /> How gossip works
        </h1>
        <nav aria-label="Steps">
          {titles.map((title, index) => (
            <a
              key={title}
              href={fragmentOf({ step: index + 1, choices: [] })}
              title={title}
              aria-label={`Step ${index + 1}: ${title}`}
              aria-current={index + 1 === place.step ? "step" : undefined}
            >
              {index + 1}
            </a>
          ))}
        </nav>
        <button
          type="button"
          class="round"
          aria-label={theme.value === "dark" ? "Light theme" : "Dark theme"}
          onClick={toggleTheme}
        >
          {theme.value === "dark" ? "☀" : "☾"}
        </button>
      </header>
      <main>
        <h2 ref={title} tabIndex={-1}>
          {place.step}. {titles[place.step - 1]}
        </h2>
        {hasFailed ? <p role="alert">This browser can’t run the simulator.</p> : null}
        {step === undefined ? (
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
      {step === undefined ? null : (
        <footer>
          <span>
            The code behind this step:{" "}
            <a href={`./code/${step.code.replaceAll("/", "-")}.html`}>{step.code.split("/").at(-1)}</a>
          </span>
          <span>
            The research behind it:{" "}
            {step.papers.map(({ name, address }, index) => (
              <span key={name}>
                {index === 0 ? "" : ", "}
                <a href={address}>{name}</a>
              </span>
            ))}
          </span>
        </footer>
      )}
    </div>
  );
}
