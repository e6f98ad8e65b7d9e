/** `hearsay/admin`: the dashboard, the health checks and the metrics of a peer, inside its application. */

export type { MetricsRegistry } from "../http/metrics-registry.js";
export { type Admin, createAdmin } from "./create-admin.js";
export type { AdminOptions, CreateAdminOptions, ServeAdminOptions } from "./options.js";
export { registerMetrics } from "./register-metrics.js";
export { type AdminServer, serveAdmin } from "./serve-admin.js";
