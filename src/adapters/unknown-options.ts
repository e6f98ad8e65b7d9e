/** Reports options that have no effect. Releases up to 0.4 accepted them, so they cause a warning and not an error. */

const reported = new Set<string>();

/**
 * Emits a `HearsayWarning` for each unknown option, once per process. Values are left out: they may be credentials.
 *
 * @param call - the function or class, as the user writes it
 */
export function warnOfUnknownOptions(call: string, options: object | undefined, known: readonly string[]): void {
  if (typeof options !== "object" || options === null) return;
  for (const name of Object.keys(options)) {
    if (known.includes(name)) continue;
    const message = `${call} ignores the unknown option ${JSON.stringify(name)}; its options are ${known.join(", ")}`;
    if (!reported.has(message)) process.emitWarning(message, "HearsayWarning");
    reported.add(message);
  }
}
