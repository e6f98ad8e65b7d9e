#!/usr/bin/env node
/** Entry of the command line. */
import { mayListVariables } from "../../peer/net/platform/read-variable.ts";
import { variablePrefix } from "../../runtime/variable-names.ts";

/**
 * Deno throws when a program reads a variable without permission, and the libraries for terminals read several as they
 * load. No command needs those, so they count as unset. Our own still throw, because a missing secret must be noticed.
 */
function withUnreadableUnset(variables: NodeJS.ProcessEnv): NodeJS.ProcessEnv {
  const get = (name: string | symbol): unknown => {
    try {
      return Reflect.get(variables, name);
    } catch (error) {
      if (String(name).startsWith(variablePrefix)) throw error;
      return undefined;
    }
  };
  // A proxy checks each result against its target, so with `variables` as the target it would read them again.
  return new Proxy<NodeJS.ProcessEnv>(
    {},
    {
      get: (_empty, name) => get(name),
      has: (_empty, name) => get(name) !== undefined,
      set: (_empty, name, value) => Reflect.set(variables, name, value),
      deleteProperty: (_empty, name) => Reflect.deleteProperty(variables, name),
      ownKeys: () => Reflect.ownKeys(variables),
      getOwnPropertyDescriptor: (_empty, name) => Reflect.getOwnPropertyDescriptor(variables, name),
    },
  );
}

if (!mayListVariables()) process.env = withUnreadableUnset(process.env);
const { runCommand } = await import("./run-command.ts");
await runCommand();
