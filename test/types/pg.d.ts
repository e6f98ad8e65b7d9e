/** `pg` ships no types. This declares the part of it that `examples/documents.ts` uses. */
declare module "pg" {
  class Pool {
    constructor(options: { connectionTimeoutMillis: number; statement_timeout: number; allowExitOnIdle: boolean });
    on(event: "error", listener: (error: Error) => void): this;
    // biome-ignore lint/suspicious/noExplicitAny: the rows depend on the query, as in @types/pg.
    query(text: string, values?: unknown[]): Promise<{ rows: any[]; rowCount: number | null }>;
  }
  const pg: { Pool: typeof Pool };
  export default pg;
}
