/** Matches if the reader's system asks for less motion. The story then shows still pictures. */
export const reducedMotion = matchMedia("(prefers-reduced-motion: reduce)");
