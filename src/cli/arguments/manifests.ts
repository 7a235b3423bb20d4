/** Reads objects from the files, directories and URLs given with `-f`. */
import type { DiscoveredResource } from "#api/client/index.ts";
import { type KubeObject, parseLabelSelector, parseYamlDocuments, selectorMatches } from "#api/index.ts";
import type { Session } from "../connection/session.ts";
import { UsageError } from "../errors.ts";
import { defineFlags } from "../program/syntax.ts";
import type { Io } from "../terminal/io.ts";
import { parseList } from "./lists.ts";

export const manifestFlags = defineFlags()
  .repeatable("-f, --filename <file>", "file, directory, URL, or - for standard input; repeatable")
  .option("-R, --recursive", "read directories recursively");

export interface ManifestOptions {
  readonly filename: readonly string[];
  /** Also read subdirectories. */
  readonly recursive?: boolean;
  /** Keeps only the objects whose labels match. */
  readonly selector?: string;
}

/**
 * Returns the objects in argument order, and by file name within a directory. `-` is standard input. A `List` is
 * replaced by its items.
 */
export async function readManifests(io: Io, options: ManifestOptions): Promise<readonly KubeObject[]> {
  if (options.filename.length === 0) throw new UsageError("specify manifests: -f FILE, -f DIRECTORY, -f URL, or -f -");
  const objects: KubeObject[] = [];
  for (const given of parseList(options.filename)) {
    if (given === "-") objects.push(...parseManifest("standard input", await io.readStdin()));
    else {
      for (const path of await io.files.manifestsAt(given, options.recursive === true))
        objects.push(...parseManifest(path, await io.files.readText(path, io.signal)));
    }
  }
  if (objects.length === 0) {
    throw new UsageError(
      `no objects in ${options.filename.join(", ")}; specify files that end in .yaml, .yml or .json`,
    );
  }
  const selector = parseLabelSelector(options.selector ?? "");
  return objects.filter(({ metadata }) => selectorMatches(selector, metadata.labels));
}

/**
 * Returns the manifest with the namespace that it belongs in, or without one if it is cluster-scoped. Throws if the
 * manifest and `--namespace` disagree.
 */
export function placeManifest<T extends KubeObject>(
  session: Session,
  { namespaced }: DiscoveredResource,
  manifest: T,
): T {
  const { namespace, ...metadata } = manifest.metadata;
  if (!namespaced) return { ...manifest, metadata };
  if (namespace && namespace !== session.namespace && session.isNamespaceExplicit) {
    throw new UsageError(
      `the manifest of ${manifest.kind} ${metadata.name} is for the namespace "${namespace}", not "${session.namespace}"; omit --namespace, or change the manifest`,
    );
  }
  return { ...manifest, metadata: { ...metadata, namespace: namespace || session.namespace } };
}

/** Finds the resource and the name of the object that a manifest describes. */
export async function locateManifest<T extends KubeObject>(session: Session, manifest: T) {
  const resource = (await session.catalogue()).forKind(manifest.apiVersion ?? "", manifest.kind ?? "");
  const object = placeManifest(session, resource, manifest);
  const { name = "", namespace } = object.metadata;
  return { resource, name: { name, namespace }, object };
}

export function parseManifest(source: string, text: string): readonly KubeObject[] {
  let documents: readonly unknown[];
  try {
    documents = parseYamlDocuments(text);
  } catch (error) {
    throw new UsageError(`${source}: ${(error as Error).message}`, { cause: error });
  }
  return documents.flatMap((document) => flatten(source, document));
}

function flatten(source: string, document: unknown): readonly KubeObject[] {
  if (document === null || document === undefined) return [];
  if (typeof document !== "object" || Array.isArray(document)) {
    throw new UsageError(`${source}: this is not an object; expected a map with apiVersion, kind and metadata`);
  }
  const object = document as KubeObject & { items?: unknown[] };
  if (!object.kind || !object.apiVersion) {
    throw new UsageError(`${source}: an object has no ${object.kind ? "apiVersion" : "kind"}; add it`);
  }
  if (object.kind.endsWith("List") && Array.isArray(object.items)) {
    return object.items.flatMap((item) => flatten(source, item));
  }
  const { name, generateName } = object.metadata ?? {};
  if (!name && !generateName) throw new UsageError(`${source}: a ${object.kind} has no metadata.name; add it`);
  return [object];
}
