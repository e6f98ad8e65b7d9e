/**
 * Makes a drain wait for actions that outlive their call's `timeout`.
 *
 * At the timeout, Moleculer answers with an error and forgets the action, which keeps running. Only code inside of its
 * timeout middleware sees the action end, and a transporter can't register a middleware there. So both ends of the
 * chain of middlewares are wrapped.
 */
import type { ActionHandler, Context, ServiceBroker } from "moleculer";
import type { Peer } from "../../index.js";
import { DrainHold } from "../drain.js";

/** Applies to the services that the broker creates from now on. Calls without a timeout pass unchanged. */
export function holdTimedOutActions(peer: Peer, { middlewares }: ServiceBroker): void {
  /** The calls whose action is running, each with its hold once Moleculer has given up on it. */
  const running = new WeakMap<Context, DrainHold | undefined>();

  const aroundAction =
    (action: ActionHandler): ActionHandler =>
    (context) => {
      const result = action(context);
      if (!canTimeOut(context, result)) return result;
      running.set(context, undefined);
      return result.finally(() => {
        running.get(context)?.release();
        running.delete(context);
      });
    };

  const aroundChain =
    (chain: ActionHandler): ActionHandler =>
    (context) => {
      const result = chain(context);
      if (!canTimeOut(context, result)) return result;
      return result.finally(() => {
        if (!running.has(context)) return;
        running.set(context, running.get(context) ?? new DrainHold(peer, "a Moleculer action that has timed out"));
      });
    };

  const wrap = middlewares.wrapHandler.bind(middlewares);
  middlewares.wrapHandler = (hook, handler, definition) =>
    hook === "localAction"
      ? aroundChain(wrap(hook, aroundAction(handler), definition))
      : wrap(hook, handler, definition);
}

/** The broker may use a promise library, so the result need not be a native promise. */
function canTimeOut({ options }: Context, result: unknown): result is Promise<unknown> {
  return (options.timeout ?? 0) > 0 && typeof (result as Promise<unknown> | undefined)?.finally === "function";
}
