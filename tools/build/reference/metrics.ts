/** The page of metrics, made from their help. */
import { allMetrics } from "../metrics.ts";

/** All metrics of all kinds of endpoints. */
export function metricsPage(): string {
  const metrics = allMetrics().map(
    ({ name, type, help, kinds }) => `## ${name}\n\n${help}\n\nA ${type}. Endpoints: ${kinds.join(", ")}.\n`,
  );
  const intro = "The admin endpoint of a peer, a seed or the network of `hearsay up` serves these at `/metrics`.";
  return `# Metrics\n\n${intro}\n\n${metrics.join("\n")}`;
}
