/** The theme of the page: that of the system, until the user chooses one. */
import type { Theme } from "./palette.ts";

/** The documentation site keeps its theme under the same key. */
const place = "hearsay-theme";
const system = matchMedia("(prefers-color-scheme: light)");
const listeners = new Set<(theme: Theme) => void>();

show(storedTheme() ?? systemTheme());
system.addEventListener("change", () => {
  if (storedTheme() === undefined) show(systemTheme());
});

// Another page has chosen a theme: in another tab, or before the Back button has restored this page.
addEventListener("storage", ({ key }) => {
  if (key === place) show(storedTheme() ?? systemTheme());
});
addEventListener("pageshow", ({ persisted }) => {
  if (persisted) show(storedTheme() ?? systemTheme());
});

/** The theme that the page has now. */
export function currentTheme(): Theme {
  return document.documentElement.dataset.theme as Theme;
}

/** Reports each change of the theme, for as long as the page is open. */
export function onThemeChange(listener: (theme: Theme) => void): void {
  listeners.add(listener);
}

/** Switches to the other theme, and remembers it for the next visit. */
export function toggleTheme(): void {
  show(currentTheme() === "dark" ? "light" : "dark");
  try {
    localStorage.setItem(place, currentTheme());
  } catch {
    // The browser allows no storage. The choice lasts until the page is closed.
  }
}

function show(theme: Theme): void {
  document.documentElement.dataset.theme = theme;
  for (const listener of listeners) listener(theme);
}

function storedTheme(): Theme | undefined {
  try {
    const value = localStorage.getItem(place);
    return value === "dark" || value === "light" ? value : undefined;
  } catch {
    return undefined;
  }
}

function systemTheme(): Theme {
  return system.matches ? "light" : "dark";
}
