/** The names of services, which decide whose disks a queue may depend on. */
import { HearsayError } from "./errors.ts";

/** Longest name of a service, in bytes of UTF-8. */
export const maxServiceBytes = 255;

/** How many names a data directory keeps. Each replica announces all of them, so they must stay few. */
export const servicesMax = 8;

/** Whether a value is a valid name of a service. */
export function isServiceName(name: unknown): name is string {
  return typeof name === "string" && name !== "" && new TextEncoder().encode(name).length <= maxServiceBytes;
}

/** @throws HearsayError `bad-option` for an invalid name. Undefined is valid */
export function checkService(name: string | undefined): void {
  if (name === undefined || isServiceName(name)) return;
  throw new HearsayError("bad-option", `service must be a name with 1 to ${maxServiceBytes} bytes of UTF-8`);
}

/** A directory's names after a process of this service has started there. The latest one is first. */
export function withService(services: readonly string[], service: string | undefined): readonly string[] {
  if (service === undefined) return services;
  return [service, ...services.filter((other) => other !== service)].slice(0, servicesMax);
}
