/**
 * Makes a drain wait for actions that outlive their call's `timeout`.
 *
 * At the timeout, Moleculer answers with an error and forgets the action, which keeps running. Only code inside of its
 * timeout middleware sees the action end, and a transporter can't register a middleware there. So the action itself is
 * wrapped, before Moleculer applies its middlewares.
 */
import type { Context, ServiceBroker } from "moleculer";
import type { Peer } from "../../../index.ts";
import { whileHolding } from "../drain.ts";

/** An action, which Moleculer has bound to its service. */
type BoundAction = (context: Context) => unknown;

/** Applies to the services that the broker creates from now on. Calls without a timeout pass unchanged. */
export function holdTimedOutActions(peer: Peer, broker: ServiceBroker): void {
  const held =
    (action: BoundAction): BoundAction =>
    (context) => {
      if (!((context.options.timeout ?? 0) > 0)) return action(context);
      // The middleware needs a promise of the broker's own library.
      const library = broker.Promise as PromiseConstructor;
      return library.resolve(whileHolding(peer, "a Moleculer action with a timeout", () => action(context)));
    };

  const { middlewares } = broker;
  const wrap = middlewares.wrapHandler.bind(middlewares);
  middlewares.wrapHandler = (hook, handler, definition) =>
    wrap(hook, hook === "localAction" ? held(handler as BoundAction) : handler, definition);
}
