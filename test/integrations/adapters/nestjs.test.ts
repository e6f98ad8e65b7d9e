import "reflect-metadata";
import { lastValueFrom } from "rxjs";
import { expect, test } from "vitest";
import { ClientHearsay, ServerHearsay } from "../../../src/integrations/adapters/nestjs.ts";
import { linkedPeers } from "../../support/api/loopback.ts";

test("a client gets the reply of a server in another process", async () => {
  const [here, there] = await linkedPeers(2);
  const server = new ServerHearsay({ peer: there });
  server.addHandler("double", async (number) => number * 2);
  await new Promise((resolve) => server.listen(resolve));
  const client = new ClientHearsay({ peer: here });
  expect(await lastValueFrom(client.send("double", 21))).toBe(42);
  await client.close();
  await server.close();
});
