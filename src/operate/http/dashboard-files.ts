/**
 * The dashboard's files, embedded as code, because an application's bundle does not include our folders. The build
 * replaces this module: see `tools/build/embed-dashboard.ts`.
 */

/** The files by the path of their URL, compressed with Brotli, in base64. Empty until the build fills it. */
const dashboardFiles: Readonly<Record<string, string>> = {};

export default dashboardFiles;
