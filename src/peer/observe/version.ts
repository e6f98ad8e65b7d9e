/** The version of this package. A test compares it with package.json, which a bundled library can't read. */
export const version = "3.0.0";
