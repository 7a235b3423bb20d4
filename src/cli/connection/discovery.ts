/** API discovery: resolves names such as `deploy`, `Pod` and `deployments.apps` to resources. */
import { distance } from "fastest-levenshtein";
import { type Client, type DiscoveredResource, discoverResources } from "#api/client/index.ts";
import { UsageError } from "../errors.ts";

export interface RestMapper {
  readonly entries: readonly DiscoveredResource[];
  /** Returns several resources for a category such as `all`. */
  resolve(word: string): readonly DiscoveredResource[];
  hasKind(apiVersion: string, kind: string): boolean;
  forKind(apiVersion: string, kind: string): DiscoveredResource;
}

const answerWithinMs = 30_000;

export async function discover(client: Client): Promise<RestMapper> {
  const signal = AbortSignal.timeout(answerWithinMs);
  try {
    return createRestMapper((await discoverResources(client, signal)).resources);
  } catch (error) {
    if (!signal.aborted) throw error;
    throw new UsageError(`the server did not respond within ${answerWithinMs / 1000} s; run "agent status"`);
  }
}

export function createRestMapper(entries: readonly DiscoveredResource[]): RestMapper {
  const findKind = (apiVersion: string, kind: string): DiscoveredResource | undefined =>
    entries.find((entry) => entry.kind === kind && apiVersionOf(entry) === apiVersion);
  return {
    entries,
    hasKind: (apiVersion, kind) => findKind(apiVersion, kind) !== undefined,
    resolve(word) {
      const wanted = word.toLowerCase();
      const found = findResource(entries, wanted);
      if (found) return [found];
      const category = preferredVersions(entries).filter((entry) => entry.categories.includes(wanted));
      if (category.length > 0) return category;
      const similar = findSimilar(wanted, entries);
      throw new UsageError(
        `the server doesn't have a resource type ${JSON.stringify(word)}; ${similar ? `did you mean ${similar}?` : '"agent get --raw /apis" lists the API groups'}`,
      );
    },
    forKind(apiVersion, kind) {
      const found = findKind(apiVersion, kind);
      if (found) return found;
      const elsewhere = entries.find((entry) => entry.kind === kind);
      const hint = elsewhere ? `; the server has it in ${JSON.stringify(apiVersionOf(elsewhere))}` : "";
      throw new UsageError(
        `no matches for kind ${JSON.stringify(kind)} in version ${JSON.stringify(apiVersion)}${hint}`,
      );
    },
  };
}

/** Accepts `deployments`, `deployment` and `deploy`, each also with the suffix `.apps` or `.v1.apps`. */
function findResource(entries: readonly DiscoveredResource[], wanted: string): DiscoveredResource | undefined {
  const [name = "", ...rest] = wanted.split(".");
  const qualifier = rest.join(".");
  const candidates = entries.filter(
    (entry) => qualifier === "" || entry.group === qualifier || [entry.version, entry.group].join(".") === qualifier,
  );
  return (
    candidates.find((entry) => entry.plural === name || entry.singular === name) ??
    candidates.find((entry) => entry.shortNames.includes(name))
  );
}

/** Keeps only the first version of each resource. */
export function preferredVersions(entries: readonly DiscoveredResource[]): readonly DiscoveredResource[] {
  return entries.filter(
    (entry, index) =>
      entries.findIndex((other) => other.plural === entry.plural && other.group === entry.group) === index,
  );
}

function findSimilar(wanted: string, entries: readonly DiscoveredResource[]): string | undefined {
  const scored = entries
    .flatMap((entry) => [entry.plural, entry.singular, ...entry.shortNames])
    .filter((name) => name !== "")
    .map((name) => ({ name, distance: distance(wanted, name) }))
    // The first letter of a mistyped word is usually right.
    .sort((a, b) => a.distance - b.distance || Number(b.name[0] === wanted[0]) - Number(a.name[0] === wanted[0]));
  const [best] = scored;
  return best && best.distance <= Math.floor(wanted.length / 3) ? best.name : undefined;
}

function apiVersionOf(entry: DiscoveredResource): string {
  return entry.group === "" ? entry.version : `${entry.group}/${entry.version}`;
}

/** Returns the name of a resource in kubectl's messages, such as `pods` or `deployments.apps`. */
export function resourceName(entry: DiscoveredResource): string {
  return entry.group === "" ? entry.plural : `${entry.plural}.${entry.group}`;
}

/** Returns a name such as `pod` or `deployment.apps`. */
export function singularName(entry: DiscoveredResource): string {
  return entry.group === "" ? entry.singular : `${entry.singular}.${entry.group}`;
}
