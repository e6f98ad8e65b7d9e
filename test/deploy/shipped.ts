/** Reads the files in deploy/ as Kubernetes and Compose do. */
import { readFileSync } from "node:fs";
import type { Container } from "kubernetes-types/core/v1.js";
import { parseAllDocuments } from "yaml";

/** The parts of a Compose service that tests use. */
export interface ComposeService {
  readonly image: string;
  readonly entrypoint?: readonly string[];
  readonly command?: readonly string[];
  readonly environment?: Readonly<Record<string, string>>;
  readonly volumes?: readonly string[];
  readonly secrets?: readonly string[];
}

/** A Compose file. */
export interface ComposeFile {
  readonly services: Readonly<Record<string, ComposeService>>;
}

/** The documents of a YAML file. */
export function objectsIn<Shape>(path: string): Shape[] {
  return parseAllDocuments(readFileSync(path, "utf8"), { merge: true }).map((document) => document.toJS());
}

/**
 * The variables that the kubelet gives a container. The namespace is this test file's network name.
 *
 * @param secret - the keys of the secret `hearsay`
 */
export function variablesOf({ env = [] }: Container, secret: Readonly<Record<string, string>>): Record<string, string> {
  const variables: Record<string, string> = {};
  for (const { name, value, valueFrom } of env) {
    const key = valueFrom?.secretKeyRef;
    const text =
      valueFrom?.fieldRef?.fieldPath === "metadata.namespace"
        ? process.env.HEARSAY_NETWORK
        : (value?.replace(/\$\((\w+)\)/g, (whole, earlier) => variables[earlier] ?? whole) ?? secret[key!.key]);
    if (text !== undefined) variables[name] = text;
    else if (!key?.optional) throw new Error(`the variable ${name} has no value`);
  }
  return variables;
}
