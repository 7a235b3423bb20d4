/** Parses object arguments such as `pod x y`, `deploy/web svc/web`, `pods,services` and `all`. */
import { collectionPath, type DiscoveredResource, objectPath, type ObjectName } from "#api/client/index.ts";
import type { KubeObject } from "#api/index.ts";
import { readJson } from "#lib/base/index.ts";
import { resourceName, singularName } from "../connection/discovery.ts";
import type { Session } from "../connection/session.ts";
import { UnsupportedError, UsageError } from "../errors.ts";
import type { Io } from "../terminal/io.ts";
import { locateManifest, type ManifestOptions, readManifests } from "./manifests.ts";
import { tryParsePastTime } from "./time.ts";

export interface ResourceTarget {
  readonly resource: DiscoveredResource;
  /** If absent, the target is all objects of the kind. */
  readonly name?: string;
  /** The namespace of a named object. Defaults to the session's namespace. */
  readonly namespace?: string;
}

export type NamedResourceTarget = ResourceTarget & { readonly name: string };

export type TargetOptions = SelectorOptions &
  Partial<ManifestOptions> & {
    /** Receives the error for a manifest of an unknown kind or another namespace, which is then skipped. */
    readonly onBadManifest?: (error: unknown) => void;
  };

/** Returns the objects in the files of `-f`, or else the targets that the arguments name. */
export async function resolveTargets(
  io: Io,
  session: Session,
  words: readonly string[],
  options: TargetOptions,
): Promise<readonly ResourceTarget[]> {
  const { filename = [] } = options;
  if (filename.length === 0) {
    const targets = await parseResourceTargets(session, words);
    for (const target of targets) assertUnambiguous(target, options);
    return targets;
  }
  if (words.length > 0) throw new UsageError("specify objects by name, or files with -f; do not use both");
  if (options.fieldSelector) throw new UsageError("--field-selector does not apply to files; use -l");
  const manifests = await readManifests(io, { ...options, filename });
  const targets: ResourceTarget[] = [];
  for (const manifest of manifests) {
    // Without a name, the request would address the whole collection.
    if (!manifest.metadata.name) throw new UsageError("a manifest has only generateName; specify its object by name");
    try {
      const { resource, name } = await locateManifest(session, manifest);
      targets.push({ resource, ...name });
    } catch (error) {
      if (!options.onBadManifest) throw error;
      options.onBadManifest(error);
    }
  }
  return targets;
}

function assertUnambiguous({ resource, name }: ResourceTarget, selection: SelectorOptions): void {
  if (name === undefined) return;
  if (selection.selector || selection.fieldSelector || selection.all)
    throw new UsageError("specify objects by name, or select them with -l, --field-selector or --all; do not use both");
  if (selection.allNamespaces && resource.namespaced)
    throw new UsageError("a name does not identify an object across all namespaces; use -n instead of -A");
}

export async function parseResourceTargets(
  session: Session,
  words: readonly string[],
): Promise<readonly ResourceTarget[]> {
  const [first] = words;
  if (first === undefined) throw new UsageError("specify a resource type such as pods, or an object such as pod/web-1");
  const catalogue = await session.catalogue();
  if (words.some((word) => word.includes("/"))) {
    return words.flatMap((word) => {
      const [type = "", name = "", extra] = word.split("/");
      if (!type || !name || extra !== undefined) {
        throw new UsageError(`${JSON.stringify(word)} is not of the form TYPE/NAME; use this form for all objects`);
      }
      return catalogue.resolve(type).map((resource) => ({ resource, name }));
    });
  }
  const resources = first.split(",").flatMap((word) => catalogue.resolve(word));
  const names = words.slice(1);
  if (names.length === 0) return resources.map((resource) => ({ resource }));
  return resources.flatMap((resource) => names.map((name) => ({ resource, name })));
}

export interface SelectorOptions {
  readonly selector?: string;
  readonly fieldSelector?: string;
  readonly all?: boolean;
  readonly allNamespaces?: boolean;
  /** Reads the objects as they were at this point in time. */
  readonly at?: string;
  readonly subresource?: string;
}

export interface SelectedObject {
  readonly resource: DiscoveredResource;
  readonly name: ObjectName;
}

/**
 * Returns the objects that the arguments or `-f` name, or that match `-l` or `--all`. All objects of a kind are only selected by `--all`.
 */
export async function selectObjects(
  io: Io,
  session: Session,
  words: readonly string[],
  selection: TargetOptions,
): Promise<readonly SelectedObject[]> {
  const chosen: SelectedObject[] = [];
  for (const target of await resolveTargets(io, session, words, selection)) {
    if (target.name !== undefined) {
      chosen.push({ resource: target.resource, name: targetObjectName(session, { ...target, name: target.name }) });
      continue;
    }
    if (!selection.all && !selection.selector && !selection.fieldSelector) {
      const { singular } = target.resource;
      throw new UsageError(`specify an object such as ${singular}/NAME, or select several with -l or --all`);
    }
    if (!target.resource.verbs.includes("list")) continue;
    for (const { metadata } of await fetchObjects(session, target, { ...selection, subresource: undefined })) {
      const { name = "", namespace } = metadata;
      chosen.push({ resource: target.resource, name: namespace ? { name, namespace } : { name } });
    }
  }
  return chosen;
}

export function targetObjectName(session: Pick<Session, "namespace">, target: NamedResourceTarget): ObjectName {
  return target.resource.namespaced
    ? { name: target.name, namespace: target.namespace ?? session.namespace }
    : { name: target.name };
}

/** Returns a name such as `pods/web-1`, for error messages. */
export function pluralObjectName({ resource, name }: SelectedObject): string {
  return `${resourceName(resource)}/${name.name}`;
}

/** Returns a name such as `pod/web-1`, for standard output. */
export function singularObjectName({ resource, name }: SelectedObject): string {
  return `${singularName(resource)}/${name.name}`;
}

/** Reads one object, or all that match. List items have their apiVersion and kind filled in. */
export async function fetchObjects(
  session: Session,
  target: ResourceTarget,
  selection: SelectorOptions,
): Promise<readonly KubeObject[]> {
  const response = await session.client.raw(targetApiPath(session, target, selection));
  const body = (await readJson(response)) as KubeObject & { items?: KubeObject[] };
  if (!body.items) return [body];
  const { group, version, kind } = target.resource;
  const apiVersion = group === "" ? version : `${group}/${version}`;
  return body.items.map((item) => ({ apiVersion, kind, ...item }));
}

export function targetApiPath(
  session: Pick<Session, "namespace">,
  target: ResourceTarget,
  selection: SelectorOptions,
  parameters: Readonly<Record<string, string>> = {},
): string {
  const { resource, name } = target;
  if (name === undefined && selection.subresource)
    throw new UnsupportedError("--subresource needs the name of an object");
  const query = new URLSearchParams(parameters);
  if (selection.at !== undefined) query.set("at", pointInTime(selection.at));
  if (name === undefined && selection.selector) query.set("labelSelector", selection.selector);
  if (name === undefined && selection.fieldSelector) query.set("fieldSelector", selection.fieldSelector);
  const path =
    name === undefined
      ? collectionPath(resource, selection.allNamespaces ? undefined : session.namespace)
      : objectPath(resource, targetObjectName(session, { ...target, name }), selection.subresource);
  return query.size === 0 ? path : `${path}?${query}`;
}

/** Converts an argument to the value of the query parameter `at`. */
function pointInTime(text: string): string {
  if (/^\d+$/.test(text)) return text;
  const timeMs = tryParsePastTime(text, Date.now());
  if (timeMs !== undefined) return new Date(timeMs).toISOString();
  throw new UsageError(
    `${JSON.stringify(text)} is not a point in time; use a revision, a time such as 2026-01-02T15:04:05Z, or an age such as 10m`,
  );
}
