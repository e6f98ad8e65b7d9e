/** The page of HTTP routes, made from the OpenAPI document that the endpoints serve. */
import { describeRoutes } from "../../../src/operate/http/openapi.ts";
import { routesFor } from "../../../src/operate/http/routes.ts";
import { version } from "../../../src/peer/observe/version.ts";
import { anchorOf } from "../anchors.ts";
import { prose, table } from "./markdown.ts";

/** The parts of JSON Schema that the document uses. */
interface Schema {
  readonly $ref?: string;
  readonly type?: string | readonly string[];
  readonly description?: string;
  readonly const?: unknown;
  readonly enum?: readonly unknown[];
  readonly default?: unknown;
  readonly maximum?: number;
  readonly maxItems?: number;
  readonly items?: Schema;
  readonly properties?: Readonly<Record<string, Schema>>;
  readonly required?: readonly string[];
  readonly anyOf?: readonly Schema[];
  readonly oneOf?: readonly Schema[];
}

interface Content {
  readonly content: Readonly<Record<string, { readonly schema: Schema; readonly "x-event"?: Schema }>>;
}

interface Operation {
  readonly summary: string;
  readonly description?: string;
  readonly parameters: readonly { readonly name: string; readonly required: boolean; readonly schema: Schema }[];
  readonly requestBody?: Content;
  readonly responses: { readonly 200: Content };
}

interface Document {
  readonly info: { readonly description: string };
  readonly paths: Readonly<Record<string, Readonly<Record<string, Operation>>>>;
  readonly components: { readonly schemas: Readonly<Record<string, Schema>> };
}

/** All routes of all kinds of endpoints, and then the schemas that they link to. */
export function routesPage(): string {
  const routes = [...new Set((["peer", "seed", "network"] as const).flatMap(routesFor))];
  const { info, paths, components } = describeRoutes(routes, version) as unknown as Document;
  const operations = routes.flatMap(({ method, path, kinds }) => {
    const { summary, description = "", parameters, requestBody, responses } = paths[path]![method.toLowerCase()]!;
    const body = requestBody === undefined ? "" : `Body: ${contentOf(requestBody)}. `;
    return [
      `### ${method} \`${path}\``,
      prose(`${summary} ${description}`),
      `${body}Response: ${contentOf(responses[200])}. Endpoints: ${kinds.join(", ")}.`,
      table(
        ["Parameter", "Type", "Description"],
        parameters.map(({ name, required, schema }) => rowOf(name, schema, required)),
      ),
    ];
  });
  return [
    "# HTTP routes",
    "The admin endpoint of a peer, a seed or the network of `hearsay up` serves these routes. A `?` marks what is optional.",
    prose(info.description),
    "## Routes",
    ...operations,
    "## Schemas",
    ...Object.entries(components.schemas).flatMap(([name, schema]) => [`### ${name}`, ...paragraphsOf(schema)]),
  ].join("\n\n");
}

function contentOf({ content }: Content): string {
  const [mediaType, { schema, "x-event": event }] = Object.entries(content)[0]!;
  if (event !== undefined) return `a stream of ${typeOf(event)}`;
  return schema.$ref === undefined ? `\`${mediaType}\`` : typeOf(schema);
}

function paragraphsOf(schema: Schema): string[] {
  const rows = fieldsOf(schema, "");
  const description = prose(schema.description ?? "");
  const variants = variantsOf(schema);
  if (variants.length > 0) return [description, "It is one of the following.", ...variants.flatMap(paragraphsOf)];
  return [description, rows.length > 0 ? table(["Field", "Type", "Description"], rows) : `Type: ${typeOf(schema)}.`];
}

function variantsOf({ anyOf, oneOf }: Schema): readonly Schema[] {
  return anyOf ?? oneOf ?? [];
}

/** A row for each field, also of nested objects that have no schema of their own. */
function fieldsOf(schema: Schema, path: string): string[][] {
  const { properties = {}, required = [], items } = schema;
  return [
    ...Object.entries(properties).flatMap(([key, field]) => {
      const name = path === "" ? key : `${path}.${key}`;
      return [rowOf(name, field, required.includes(key)), ...fieldsOf(field, name)];
    }),
    ...(items === undefined ? [] : fieldsOf(items, `${path}[]`)),
    ...variantsOf(schema).flatMap((variant) => fieldsOf(variant, path)),
  ];
}

function rowOf(name: string, schema: Schema, isRequired: boolean): string[] {
  const { maximum = schema.maxItems, description = variantsOf(schema)[0]?.description } = schema;
  const notes = [
    description,
    maximum === undefined || maximum >= Number.MAX_SAFE_INTEGER ? undefined : `at most ${maximum}`,
    schema.default === undefined ? undefined : `default: ${literal(schema.default)}`,
  ];
  return [`\`${name}${isRequired ? "" : "?"}\``, typeOf(schema), notes.filter((note) => note !== undefined).join("; ")];
}

function typeOf(schema: Schema): string {
  const name = schema.$ref?.split("/").at(-1);
  if (name !== undefined) return `[${name}](#${anchorOf(name)})`;
  if (schema.const !== undefined) return literal(schema.const);
  if (schema.enum !== undefined) return schema.enum.map(literal).join(", ");
  if (schema.items !== undefined) return `list of ${typeOf(schema.items)}`;
  return variantsOf(schema).map(typeOf).join(" or ") || [schema.type ?? "any JSON"].flat().join(" or ");
}

function literal(value: unknown): string {
  return `\`${JSON.stringify(value)}\``;
}
