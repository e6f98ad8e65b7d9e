/** The theme of the page: that of the system, until the user chooses one. */
import { effect, signal } from "@preact/signals";
import type { Theme } from "./palette.js";

const place = "hearsay-theme";
const system = matchMedia("(prefers-color-scheme: light)");

/** The current theme. */
export const theme = signal<Theme>(storedTheme() ?? systemTheme());

system.addEventListener("change", () => {
  if (storedTheme() === undefined) theme.value = systemTheme();
});
effect(() => {
  document.documentElement.dataset.theme = theme.value;
});

/** Switches to the other theme, and remembers it for the next visit. */
export function toggleTheme(): void {
  theme.value = theme.value === "dark" ? "light" : "dark";
  try {
    localStorage.setItem(place, theme.value);
  } catch {
    // The browser allows no storage. The choice lasts until the page is closed.
  }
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
