/** Decodes and checks a scenario that `fragment.ts` has written into a URL. */
import { HearsayError } from "../../peer/api/errors.ts";
import { jsonExcess } from "../../peer/api/options/json-limits.ts";
import { scenarioJsonLimits, scenarioMaxBytes } from "./checks.ts";
import { stands } from "./fragment.ts";
import { type Scenario, type ScenarioParts, scenario } from "./scenario.ts";

/** Decodes a fragment, with or without `#`. Throws a RangeError if it has no valid scenario. */
export function scenarioOfFragment(fragment: string): Scenario {
  const match = /^#?run=(.+)$/s.exec(fragment);
  if (match === null) throw new RangeError("the address holds no scenario");
  let text = match[1]!;
  if (text.length > scenarioMaxBytes)
    throw new RangeError(`the scenario in the address has more than ${scenarioMaxBytes} characters`);
  for (const [json, stand] of stands) text = text.replaceAll(stand, json);
  const written = unlessGarbled(() => decodeURIComponent(text));
  const excess = jsonExcess(written, scenarioJsonLimits);
  if (excess !== undefined) throw new RangeError(`the scenario in the address ${excess}`);
  const parts: unknown = unlessGarbled(() => JSON.parse(written));
  if (!isObject(parts)) throw new RangeError("the address holds no scenario");
  // `scenario` spreads these over their defaults, which would turn a string or an array into numbered fields.
  for (const name of ["network", "workload"]) {
    if (!isObject(Reflect.get(parts, name) ?? {})) throw new RangeError(`${name} in the address must be an object`);
  }
  try {
    return scenario(parts as ScenarioParts);
  } catch (error) {
    if (error instanceof RangeError) throw error;
    const fault = error instanceof HearsayError ? error.message : "the scenario in the address is not one";
    throw new RangeError(fault, { cause: error });
  }
}

function isObject(value: unknown): value is object {
  return typeof value === "object" && value !== null && !Array.isArray(value);
}

function unlessGarbled<Result>(read: () => Result): Result {
  try {
    return read();
  } catch {
    throw new RangeError("the scenario in the address is garbled, or cut off");
  }
}
