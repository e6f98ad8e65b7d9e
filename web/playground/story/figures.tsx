import type { Shown } from "./shown.ts";
import type { Outcome } from "./steps.ts";

/** The numbers above the picture, at the current moment of the playback. */
export function Figures({ shown, outcome }: { readonly shown: Shown; readonly outcome: Outcome }) {
  const { step, act, ours } = shown;
  if (act === undefined) return null;
  switch (step.figures) {
    case "reached":
      return (
        <p class="figures">
          <span>
            <b data-count="reached">{outcome.reached}</b> of {outcome.peers} know
          </span>
        </p>
      );
    case "copies":
      return (
        <p class="figures">
          <span>
            <b data-count="copies">{outcome.copies}</b> copies sent
          </span>
          <span>
            <b class="waste" data-count="wasted">
              +{outcome.wasted}
            </b>{" "}
            came to peers that knew already
          </span>
        </p>
      );
    case "sides":
      return (
        <p class="figures">
          {ours.messages
            .filter(({ publishedAt }) => publishedAt >= step.fromMs && publishedAt <= ours.at)
            .map(({ by, hadAt }, index) => (
              <span key={by} class={`news-${index + 1}`}>
                News of peer {by}:{" "}
                <b data-count={`news-${index + 1}`}>{[...hadAt.values()].filter((at) => at <= ours.at).length}</b> of{" "}
                {outcome.peers} know
              </span>
            ))}
        </p>
      );
    default:
      return null;
  }
}
