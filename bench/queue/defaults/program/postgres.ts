/** Loaded before the application, it selects BullMQ's PostgreSQL backend. */
import { createPostgresBackend, setDefaultBackendFactory } from "bullmq";

setDefaultBackendFactory(createPostgresBackend);
