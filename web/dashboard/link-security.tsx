import type { NeighborAnswer } from "../../src/operate/http/schemas.ts";

type Secured = Pick<NeighborAnswer, "security" | "secret">;

/** How a link is secured, in words: `encrypted, secret 3f9c1a2b…`, or `not encrypted`. */
export function securityText({ security, secret }: Secured): string {
  if (security === "secret") return `encrypted, secret ${secret?.slice(0, 8)}…`;
  return security === "certificate" ? "encrypted, by certificates" : "not encrypted";
}

/** A closed lock for an encrypted link, else an open one. */
export function Lock({ of }: { readonly of: Secured }) {
  const text = securityText(of);
  const isEncrypted = of.security === "secret" || of.security === "certificate";
  return (
    <svg class={`icon lock ${isEncrypted ? "closed" : "open"}`} viewBox="0 0 16 16" width="13" height="13" role="img">
      <title>{text}</title>
      <path d="M3 7h10v7.500H3Z" />
      <path class="outline" d={isEncrypted ? "M5 7V4.500a3 3 0 0 1 6 0V7" : "M5 7V4a3 3 0 0 1 5.800-1"} />
    </svg>
  );
}
