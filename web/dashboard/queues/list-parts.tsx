/** What the lists of jobs and of schedules have in common. */
import type { ComponentChildren } from "preact";
import { printableText } from "../escapes.ts";
import { formatNumber } from "../format.ts";
import type { Listing } from "../place.ts";
import { inQueues } from "../state.ts";

/** The items on a page. */
export const pageSize = 20;

/** The position of the page that the URL names, or of the last one if the list has become shorter. */
export function offsetIn(total: number): number {
  return pageSize * Math.max(0, Math.min(inQueues.value.page ?? 1, Math.ceil(total / pageSize)) - 1);
}

interface PagerProps {
  readonly list: Listing;
  readonly offset: number;
  readonly total: number;
  /** A description of the sort order, for display. */
  readonly order: string;
  /** Further buttons. */
  readonly children?: ComponentChildren;
}

/** Says which part of a list is shown, and turns its pages. */
export function Pager({ list, offset, total, order, children }: PagerProps) {
  if (total === 0) return null;
  const [page, last] = [offset / pageSize + 1, Math.ceil(total / pageSize)];
  const turns = [
    ["First", 1],
    ["Previous", page - 1],
    ["Next", page + 1],
    ["Last", last],
  ] as const;
  return (
    <header>
      <span class="why">
        {formatNumber(offset + 1)}–{formatNumber(Math.min(total, offset + pageSize))} of {formatNumber(total)}, {order}
      </span>
      <div class="queue-buttons">
        {(last === 1 ? [] : turns).map(([label, to]) => (
          <button
            type="button"
            key={label}
            disabled={to === page || to < 1 || to > last}
            onClick={() => {
              inQueues.value = { ...inQueues.value, list, page: to };
            }}
          >
            {label}
          </button>
        ))}
        {children}
      </div>
    </header>
  );
}

/** Says why a list is empty or out of date. */
export function ListNotice({
  what,
  count,
  failure,
}: {
  readonly what: string;
  readonly count: number | undefined;
  readonly failure: Error | undefined;
}) {
  if (failure !== undefined)
    return (
      <p class="bad" role="alert">
        The {what} can’t be read: {printableText(failure.message)}
      </p>
    );
  return count ? null : <p class="empty">{count === undefined ? "Loading …" : `No ${what}.`}</p>;
}
