/** Shared by `create`, `run` and `expose`: sends an object that was generated from flags, and prints the result. */
import { applyPatch, type KubeObject } from "#api/index.ts";
import { errorMessage } from "#lib/base/index.ts";
import { locateManifest } from "../arguments/manifests.ts";
import { openSession, type Session } from "../connection/session.ts";
import { UsageError } from "../errors.ts";
import { createResultPrinter, resultOutputFlag, type ResultPrinter } from "../output/result-printer.ts";
import { defineFlags, type OptionsOf } from "../program/syntax.ts";
import type { Io } from "../terminal/io.ts";
import { fieldValidationOf, lastAppliedAnnotationKey, validateFlag, withLastApplied } from "./apply-object.ts";

export const createFlags = defineFlags()
  .dryRuns()
  .option("--field-manager <name>", "name of the field manager")
  .option("--save-config", "record the object in an annotation, as apply does")
  .with(validateFlag)
  .with(resultOutputFlag)
  .kubectlConnected();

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
  /** Shared by the objects of one command, so that their YAML documents are separated. */
  readonly print?: ResultPrinter;
}

const clusterScopedKinds = new Set(["Namespace", "ClusterRole", "ClusterRoleBinding", "PriorityClass"]);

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
  const { dryRun, fieldManager = `kubectl-${command}` } = options;
  const { apiVersion, kind = "" } = object;
  const print = creation.print ?? (await createResultPrinter(io, options));

  let result: T;
  if (dryRun === "client") {
    const namespace = clusterScopedKinds.has(kind) ? undefined : options.namespace;
    result = withSavedConfig({ ...object, metadata: { namespace, ...object.metadata } }, options);
  } else {
    const session = creation.session ?? (await openSession(io, options));
    const { resource, object: placed } = await locateManifest(session, object);
    // A manifest from `get -o yaml` has the version of its original, which the server would reject.
    delete placed.metadata.resourceVersion;
    const write = { dryRun: dryRun === "server", fieldManager, fieldValidation: fieldValidationOf(options) };
    const created = await session.client.create(resource, withSavedConfig(placed, options), write);
    result = { ...(created as T), apiVersion, kind };
  }
  print(result, outcome);
  return result;
}

/** Adds the last-applied annotation for `--save-config`, and updates the annotation if the manifest has one. */
export function withSavedConfig<T extends KubeObject>(object: T, { saveConfig }: Pick<CreateOptions, "saveConfig">): T {
  return saveConfig || object.metadata.annotations?.[lastAppliedAnnotationKey] ? withLastApplied(object) : object;
}

export const overridesFlag = defineFlags().option("--overrides <json>", "JSON merge patch for the generated object");

export function withOverrides<T extends KubeObject>(original: T, { overrides }: OptionsOf<typeof overridesFlag>): T {
  if (!overrides) return original;
  try {
    const patch = { parsed: JSON.parse(overrides) as unknown };
    return applyPatch({ contentType: "application/merge-patch+json", original, patch, type: undefined }).object as T;
  } catch (error) {
    throw new UsageError(`--overrides takes a JSON object: ${errorMessage(error)}`, { cause: error });
  }
}
