/** Express applications on loopback, and a client that keeps its cookie. */
import { once } from "node:events";
import type { AddressInfo } from "node:net";
import express, { type RequestHandler } from "express";
import session, { type SessionOptions } from "express-session";
import { atEnd } from "../../support/cleanup.ts";

declare module "express-session" {
  interface SessionData {
    user: string;
  }
}

export const secret = "a secret of more than thirty-two characters";

export function sessions(store: session.Store, options: Partial<SessionOptions> = {}): RequestHandler {
  return session({ secret, resave: false, saveUninitialized: false, cookie: { maxAge: 3_600_000 }, store, ...options });
}

/** Serves `/login/NAME`, `/me` and `/logout` behind these handlers. @returns its URL */
export async function serve(...handlers: RequestHandler[]): Promise<string> {
  const server = express()
    .use(handlers)
    .get("/login/:user", ({ session, params }, response) => void response.send(Object.assign(session, params).user))
    .get("/me", ({ session }, response) => void response.send(session?.user ?? "nobody"))
    .get("/logout", ({ session }, response, next) => session.destroy((error) => (error ? next(error) : response.end())))
    .listen(0, "127.0.0.1");
  atEnd(() => server.close().closeAllConnections());
  await once(server, "listening");
  return `http://127.0.0.1:${(server.address() as AddressInfo).port}`;
}

export function browser() {
  let cookie = "";
  return async (url: string) => {
    const response = await fetch(url, { headers: { cookie } });
    cookie = response.headers.getSetCookie()[0]?.split(";")[0] ?? cookie;
    return { status: response.status, headers: response.headers, text: await response.text() };
  };
}
