/** `hearsay/admin`: the dashboard, the health checks and the metrics of a peer, inside its application. */

export type { MetricsRegistry } from "../http/metrics-registry.ts";
export { type Admin, createAdmin } from "./create-admin.ts";
export type { AdminOptions, CreateAdminOptions, ServeAdminOptions } from "./options.ts";
export { registerMetrics } from "./register-metrics.ts";
export { type AdminServer, serveAdmin } from "./serve-admin.ts";
