/** The theme as a signal. The tutorial uses `theme-choice.ts` itself, so that it need not download that library. */
import { signal } from "@preact/signals";
import type { Theme } from "./palette.ts";
import { currentTheme, onThemeChange } from "./theme-choice.ts";

export { toggleTheme } from "./theme-choice.ts";

/** The current theme. */
export const theme = signal<Theme>(currentTheme());

onThemeChange((next) => {
  theme.value = next;
});
