import { expect, test } from "vitest";
import { sceneDescriptions } from "../../web/playground/scene-descriptions.js";
import { scenes } from "../../web/playground/scenes.js";

test("each scene of the playground has a description", () => {
  expect(Object.keys(sceneDescriptions)).toEqual(scenes.map(({ name }) => name));
});
