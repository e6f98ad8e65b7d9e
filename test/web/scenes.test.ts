import { expect, test } from "vitest";
import { sceneDescriptions } from "../../web/playground/scene-descriptions.ts";
import { scenes } from "../../web/playground/scenes.ts";

test("each scene of the playground has a description", () => {
  expect(Object.keys(sceneDescriptions)).toEqual(scenes.map(({ name }) => name));
});
