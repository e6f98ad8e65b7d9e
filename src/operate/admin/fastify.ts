/** Mounts a handler of `node:http` in Fastify. */
import type { IncomingMessage, ServerResponse } from "node:http";

/** The parts of a Fastify instance that this plugin uses. */
export interface Fastify {
  readonly prefix: string;
  removeAllContentTypeParsers(): void;
  addContentTypeParser(type: "*", parser: (request: unknown, body: unknown, done: (error: null) => void) => void): void;
  addHook(name: "preClose", hook: () => Promise<void>): void;
  all(path: string, route: (request: { readonly raw: IncomingMessage }, reply: Reply) => void): void;
}

interface Reply {
  readonly raw: ServerResponse;
  hijack(): void;
}

/** Adds routes for all paths under the plugin's prefix. The application's hooks run before the handler. */
export function mountInFastify(
  app: Fastify,
  handler: (request: IncomingMessage, response: ServerResponse, mountedUrl: string) => void,
  close: () => Promise<void>,
): void {
  // The endpoint reads bodies itself, after its guard. Parsers of a plugin apply to its own routes only.
  app.removeAllContentTypeParsers();
  app.addContentTypeParser("*", (_request, _body, done) => done(null));
  app.addHook("preClose", close);
  const prefix = new RegExp(`^(?:/+[^/?]+){${app.prefix.split("/").filter(Boolean).length}}/?`);
  for (const path of ["/", "/*"]) {
    app.all(path, ({ raw }, reply) => {
      reply.hijack();
      const { url = "/" } = raw;
      raw.url = url.replace(prefix, "/");
      handler(raw, reply.raw, url);
      // The handler has read the URL, so restore the full path for the application's logs.
      raw.url = url;
    });
  }
}
