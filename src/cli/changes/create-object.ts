/** Shared by `create`, `run` and `expose`: sends an object that was generated from flags, and prints the result. */
import type { KubeObject } from "#api/index.ts";
import { openSession, type Session } from "../connection/session.ts";
import { dryRunNote, formatObject, isDataFormat, kindAndNameOf } from "../output/format.ts";
import { defineFlags, type OptionsOf } from "../program/syntax.ts";
import type { Io } from "../terminal/io.ts";

export const createFlags = defineFlags()
  .dryRuns()
  .option("--field-manager <name>", "name of the field manager")
  .outputs("json", "yaml", "name")
  .connected();

export type CreateOptions = OptionsOf<typeof createFlags>;

export interface CreateObjectRequest<T extends KubeObject> {
  /** Must have an `apiVersion` and a `kind`. */
  readonly object: T;
  /** The kubectl command, which names the field manager. Defaults to `create`. */
  readonly command?: string;
  /** The text printed after the object's name. Defaults to `created`. */
  readonly outcome?: string;
  /** Opened on demand if absent. */
  readonly session?: Session;
}

const clusterScopedKinds = new Set(["Namespace", "ClusterRole", "ClusterRoleBinding"]);

/**
 * Returns the object as the server stored it. `--dry-run=client` needs no cluster, and prints a manifest that has a
 * namespace only if the user specified one.
 */
export async function createObject<T extends KubeObject>(
  io: Io,
  options: CreateOptions,
  creation: CreateObjectRequest<T>,
) {
  const { object, command = "create", outcome = "created" } = creation;
  const { dryRun, output, fieldManager = `kubectl-${command}` } = options;
  const { apiVersion = "", kind = "", metadata } = object;
  let result = object;
  if (dryRun !== "client") {
    const session = creation.session ?? (await openSession(io, options));
    const resource = (await session.catalogue()).forKind(apiVersion, kind);
    const placed = resource.namespaced ? inNamespace(object, metadata.namespace ?? session.namespace) : object;
    const write = { dryRun: dryRun === "server", fieldManager, fieldValidation: "Strict" } as const;
    result = { ...((await session.client.create(resource, placed, write)) as T), apiVersion, kind };
  } else if (options.namespace !== undefined && !clusterScopedKinds.has(kind)) {
    result = inNamespace(object, metadata.namespace ?? options.namespace);
  }
  if (isDataFormat(output)) io.out(formatObject(result, output));
  else io.out(`${kindAndNameOf(result)}${output === "name" ? "" : ` ${outcome}${dryRunNote(dryRun)}`}\n`);
  return result;
}

const inNamespace = <T extends KubeObject>(object: T, namespace: string): T => ({
  ...object,
  metadata: { ...object.metadata, namespace },
});
