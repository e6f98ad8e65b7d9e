/** The choice of the directory that begins a deployment. */
import { expect, test } from "vitest";
import { firstVoterFor } from "../../../src/durable/engine/first-start.ts";

const names = ["a", "b", "c", "unseen", undefined];

test("a directory's choice comes to rest, whoever the others have named", () => {
  for (const createdAt of [0, 3])
    for (const ofB of names)
      for (const ofC of names)
        for (const first of names) {
          const kin = [
            { process: "a", createdAt },
            { process: "b", createdAt: 1, firstVoter: ofB },
            { process: "c", createdAt: 2, firstVoter: ofC },
          ];
          const next = (firstVoter) => firstVoterFor({ process: "a", firstVoter }, kin);
          const settled = next(next(first));
          expect(next(settled), `b names ${ofB}, and c names ${ofC}`).toBe(settled);
        }
});
