/** The theme as a signal. The tutorial uses `theme-choice.ts` itself, so that it need not download that library. */
import { signal } from "@preact/signals";
import type { Theme } from "./palette.js";
import { currentTheme, onThemeChange } from "./theme-choice.js";

export { toggleTheme } from "./theme-choice.js";

/** The current theme. */
export const theme = signal<Theme>(currentTheme());

onThemeChange((next) => {
  theme.value = next;
});
