/** A move's direct access to the tables of BullMQ's PostgreSQL backend. */
import type { JobsOptions, PostgresQueueBackend } from "bullmq";
import { type Storage, unknownStorage } from "./storage.ts";

/** The storage of a queue on PostgreSQL. */
export function postgresStorage(backend: PostgresQueueBackend, queue: string): Storage {
  /** Runs a statement whose `$1` is the queue's name. @returns the column `value` of its first row */
  async function query<Value = string>(sql: string, ...values: unknown[]): Promise<Value | undefined> {
    const { rows } = await backend.connection.pool.query<{ value: Value | null }>(sql, [queue, ...values]);
    return rows[0]?.value ?? undefined;
  }

  return {
    ...unknownStorage,
    hasOrderedBulks: true,
    storesMovedFields: true,

    async dueTimeOf({ id }) {
      const at = await query(
        "SELECT process_at_ms AS value FROM job WHERE queue = $1 AND id = $2 AND state = 'delayed'",
        id,
      );
      return at === undefined ? undefined : Number(at);
    },

    // The server's clock decides whether a job can be removed.
    async lockLeftMs({ id }) {
      const leftMs = await query(
        `SELECT locked_until_ms - (extract(epoch FROM clock_timestamp()) * 1000)::bigint AS value
         FROM job WHERE queue = $1 AND id = $2 AND lock_token IS NOT NULL`,
        id,
      );
      return Math.max(0, Number(leftMs ?? 0));
    },

    async windowLeftMs(_job, id) {
      const at = await query("SELECT expire_at_ms AS value FROM dedup WHERE queue = $1 AND dedup_id = $2", id);
      return at === undefined ? undefined : Math.max(1, Number(at) - Date.now());
    },

    async followerOf(id) {
      const next = await query<{ jobId: string | null; name: string; data: unknown; opts: JobsOptions }>(
        "SELECT payload AS value FROM dedup_next WHERE queue = $1 AND dedup_id = $2",
        id,
      );
      return (
        next && { id: next.jobId || `after-${id}`, name: next.name, data: JSON.stringify(next.data), opts: next.opts }
      );
    },

    async completeCopy({ id, moved, deferredFailure = null }) {
      await query(
        `UPDATE job SET stalled_count = GREATEST(stalled_count, $3), deferred_failure = COALESCE($4, deferred_failure),
         opts = opts || $5::jsonb WHERE queue = $1 AND id = $2`,
        id,
        moved?.stalls ?? 0,
        deferredFailure,
        JSON.stringify({ deduplication: moved?.deduplication, lifo: moved?.lifo }),
      );
    },

    async restoreChildren(id, children) {
      await query(
        `INSERT INTO job_dependency (parent_queue, parent_id, child_queue, child_id, child_key, status, value)
         SELECT $1, $2, "queueKey", id, "queueKey" || ':' || id, state::dep_status,
           CASE state WHEN 'processed' THEN value::jsonb ELSE to_jsonb(value) END
         FROM jsonb_to_recordset($3::jsonb) AS child ("queueKey" text, id text, state text, value text)
         ON CONFLICT DO NOTHING`,
        id,
        JSON.stringify(children),
      );
    },

    // PostgreSQL refuses to remove a scheduler's job even after that scheduler has been removed.
    async prepareRemoval({ id, repeatJobKey }) {
      if (repeatJobKey) await query("UPDATE job SET scheduler_id = NULL WHERE queue = $1 AND id = $2", id);
    },
  };
}
