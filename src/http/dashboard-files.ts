/**
 * The dashboard's files, as code: so they also reach an application's bundle, where no folder of ours lies beside the
 * code. The build replaces this module: see `tools/build/embed-dashboard.ts`.
 */

/** The files by the path of their URL, compressed with Brotli, in base64. The sources have none. */
const dashboardFiles: Readonly<Record<string, string>> = {};

export default dashboardFiles;
