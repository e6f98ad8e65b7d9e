/** Gives the chosen theme to the pages that have no stylesheet: the pointer to the manual, and the tutorial's code. */
import { currentTheme, onThemeChange } from "../graph/theme-choice.ts";

const { style } = document.documentElement;
style.colorScheme = currentTheme();
onThemeChange((theme) => {
  style.colorScheme = theme;
});
