/** The routes of the admin endpoint, with the fields of their requests and answers. */
import { z } from "zod";
import type { Route } from "../../../src/operate/http/route.ts";
import { literal, type Surface } from "./report.ts";

/** Each route as `GET/healthz`, with the kinds of programs that serve it. */
export function routesOf(routes: readonly Route[]): Surface {
  return [...new Set(routes)].map(({ method, path, kinds, query, body, answer }) => {
    const surface: Surface = kinds.map((kind) => [`at-${kind}`, []]);
    for (const [name, schema] of Object.entries({ query, body, answer })) {
      if (typeof schema !== "object") continue;
      const whole = z.toJSONSchema(schema, { io: "input", unrepresentable: "any" });
      surface.push([name, fieldsOf(whole, whole)]);
    }
    return [`${method}${path}`, surface];
  });
}

type Schema = z.core.JSONSchema.JSONSchema;

function fieldsOf(schema: Schema | boolean | undefined, whole: Schema): Surface {
  if (typeof schema !== "object") return [];
  if (schema.$ref !== undefined) return fieldsOf(whole.$defs?.[schema.$ref.replace("#/$defs/", "")], whole);
  const { properties = {}, anyOf, oneOf, allOf, items, additionalProperties } = schema;
  const values = [schema.enum, schema.const].flat().filter((value) => typeof value === "string");
  return [
    ...Object.entries(properties).map(([name, field]): Surface[number] => [name, fieldsOf(field, whole)]),
    ...values.map((value): Surface[number] => [literal(value), []]),
    ...[anyOf, oneOf, allOf, items, additionalProperties].flat().flatMap((part) => fieldsOf(part, whole)),
  ];
}
