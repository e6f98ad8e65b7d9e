import { execFile } from "node:child_process";
import { readFileSync } from "node:fs";
import { promisify } from "node:util";
import { beforeAll, expect, test } from "vitest";
import { routesFor } from "../../../src/operate/http/routes.ts";
import { streamEventTypes } from "../../../src/operate/http/schemas.ts";
import { type NetworkScene, networkScene } from "./endpoints.ts";

/** The parts of the OpenAPI document that people read. */
interface Description {
  paths: Record<string, Record<string, { summary: string; description?: string }>>;
  components: {
    schemas: { StreamEvent: { oneOf: { description?: string; properties: { type: { const: string } } }[] } };
  };
}

const page = readFileSync("docs/operate/monitoring.md", "utf8");
const run = promisify(execFile);
const token = "correct-horse-battery-staple";
let scene: NetworkScene;
beforeAll(async () => {
  scene = await networkScene(4, { token });
});

test("the endpoint describes each of its routes and events", async () => {
  const { paths, components } = (await (
    await scene.get("/api/v1/openapi.json", { headers: { Authorization: `Bearer ${token}` } })
  ).json()) as Description;
  for (const { method, path } of routesFor("network"))
    expect(paths[path]?.[method.toLowerCase()]?.summary, path).toMatch(/^\S+ .+\.$/);
  expect(paths["/api/v1/queues"]!.get!.description).toContain("500 queues");
  const described = components.schemas.StreamEvent.oneOf.filter(({ description }) => description !== undefined);
  expect(described.map(({ properties }) => properties.type.const)).toEqual(streamEventTypes);
});

test("the examples with curl in the manual do what they say", async () => {
  const lines = page.split("\n").filter((line) => /^(curl|api) /.test(line));
  const definition = /^api\(\) .*/m.exec(page)![0];
  expect(lines.length).toBeGreaterThan(5);
  const env = { ...process.env, HEARSAY_HTTP_TOKEN: token };
  for (const line of lines) {
    const command = line.replaceAll("http://127.0.0.1:8080/", scene.endpoint.url);
    // 28: the time that --max-time gives is over.
    const fine = line.includes("--max-time") ? 28 : 0;
    const done = await run("sh", ["-c", `${definition}\n${command}`], { env }).then(
      ({ stdout }) => ({ code: 0, stdout }),
      ({ code, stdout }: { code: number; stdout: string }) => ({ code, stdout }),
    );
    expect([line, done.code]).toEqual([line, fine]);
    expect(done.stdout, line).not.toContain('"error"');
    expect(done.stdout.length, line).toBeGreaterThan(10);
  }
  expect(scene.network.living()).not.toContain("p3");
});
