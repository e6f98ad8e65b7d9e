import { expect, test } from "vitest";
import { scenarioFragment } from "../../src/sim/scenario/fragment.ts";
import { scenarioOfFragment } from "../../src/sim/scenario/fragment-reader.ts";
import { at, heal, scenario } from "../../src/sim/scenario/scenario.ts";
import { describeScenario, sceneDescriptions } from "../../web/playground/scene-descriptions.ts";
import { ofScene, sceneOf, scenes } from "../../web/playground/scenes.ts";
import { sliders } from "../../web/playground/sliders.ts";

test("each scene of the playground has a description", () => {
  expect(Object.keys(sceneDescriptions)).toEqual(scenes.map(({ name }) => name));
});

test.each(scenes)("the text of $name promises its result only with its own settings", (scene) => {
  const original = ofScene(scene, 7);
  const { result } = sceneDescriptions[scene.name]!;
  expect(describeScenario(original)).toContain(result);
  for (const slider of sliders) {
    const changed = scenario({ ...original, ...slider.set(original, slider.values.at(-1)!) });
    const text = `${scene.title}. ${describeScenario(changed)}`;
    expect(text).not.toContain(result);
    for (const [peers] of text.matchAll(/[\d,]+(?= peers)/g)) expect(peers).toBe(changed.peers.toLocaleString("en"));
  }
});

test.each(scenes)("$name is recognized in a URL with further steps, but not with another course", (scene) => {
  const original = ofScene(scene, 7);
  const extended = scenario({ ...original, steps: [...original.steps, at(100, heal())] });
  expect(sceneOf(scenarioOfFragment(scenarioFragment(extended)))).toBe(scene);
  expect(sceneOf({ ...original, forMs: 1_000 })).toBeUndefined();
  if (original.steps.length > 0) expect(sceneOf({ ...original, steps: [] })).toBeUndefined();
});
