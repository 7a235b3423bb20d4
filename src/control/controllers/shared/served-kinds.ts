/**
 * The kinds that are served, for controllers that handle all kinds. Discovery is repeated after changes of
 * CustomResourceDefinitions and APIServices, and every 30 seconds.
 */
import type { KubeObject } from "#api/index.ts";
import type { Cancel, World } from "#lib/base/index.ts";
import {
  type Client,
  type DiscoveredResource,
  discoverResources,
  type InformerSet,
  type ResourceReference,
  resourceReferences,
} from "#api/client/index.ts";

/** After a change, the next discovery waits for this time, so that several changes need only one. */
const settleMs = 100;
const restMs = 30_000;
const retryMs = 500;

export interface KindSubscriber {
  added(kind: DiscoveredResource): void;
  /** `ended` resolves when the informers of the kind have reported their last change. */
  removed?(kind: DiscoveredResource, ended: Promise<void>): void;
}

export interface ServedKinds {
  /** Resolves after the first discovery. */
  readonly ready: Promise<void>;
  /** Returns the kind in its preferred version, or undefined if it is not served. */
  find(of: { readonly group: string; readonly plural: string }): DiscoveredResource | undefined;
  /** Finds the kind of a reference to an object. Its version does not matter. */
  findKind(of: { readonly apiVersion?: string; readonly kind: string }): DiscoveredResource | undefined;
  /** Reports all present kinds as added, and then all changes. */
  follow(follower: KindSubscriber): void;
  stop(): void;
}

export function createServedKinds(of: {
  readonly client: Client;
  readonly world: World;
  readonly informers: InformerSet;
}): ServedKinds {
  const { client, world, informers } = of;
  const followers: KindSubscriber[] = [];
  const ready = Promise.withResolvers<void>();
  let known: ReadonlyMap<string, DiscoveredResource> = new Map();
  let cancelRest: Cancel = () => undefined;
  let isAsking = false;
  let isOutdated = false;
  let stopped = false;

  function restFor(ms: number): void {
    cancelRest();
    if (!stopped) cancelRest = world.clock.after(ms, () => void ask());
  }

  async function ask(): Promise<void> {
    isAsking = true;
    isOutdated = false;
    let nextMs = restMs;
    try {
      const { resources, stale } = await discoverResources(client);
      if (stale.length > 0) world.log.warn("discovery of some groups failed", { stale });
      if (!stopped) update(nextKinds(known, resources, new Set(stale)));
    } catch (error) {
      if (!stopped) world.log.warn("discovery failed", { error });
      nextMs = retryMs;
    }
    isAsking = false;
    restFor(isOutdated ? settleMs : nextMs);
  }

  function update(next: ReadonlyMap<string, DiscoveredResource>): void {
    const before = known;
    known = next;
    for (const [id, kind] of before) {
      if (next.get(id) === kind) continue;
      const ended = informers.retire(kind);
      for (const follower of followers) follower.removed?.(kind, ended);
    }
    for (const [id, kind] of next) {
      if (before.get(id) !== kind) for (const follower of followers) follower.added(kind);
    }
    ready.resolve();
  }

  const touch = () => {
    // The waiting time must not start again with each change: changes may go on for long.
    if (!isOutdated && !isAsking) restFor(settleMs);
    isOutdated = true;
  };
  for (const resource of [resourceReferences.customResourceDefinitions, resourceReferences.apiServices]) {
    informers.informer(resource as ResourceReference<KubeObject>, { metadataOnly: true }).subscribe(touch);
  }
  void ask();

  return {
    ready: ready.promise,
    find: ({ group, plural }) => known.get(`${group}/${plural}`),
    findKind({ apiVersion = "", kind }) {
      const group = apiVersion.includes("/") ? apiVersion.split("/")[0] : "";
      return known.values().find((each) => each.kind === kind && each.group === group);
    },
    follow(follower) {
      followers.push(follower);
      for (const kind of known.values()) follower.added(kind);
    },
    stop() {
      stopped = true;
      cancelRest();
    },
  };
}

/**
 * Returns the kinds by `group/plural`. A known kind keeps its version while that is served. A new kind has its
 * preferred version. Kinds of stale groups stay as they were.
 */
export function nextKinds(
  known: ReadonlyMap<string, DiscoveredResource>,
  resources: readonly DiscoveredResource[],
  stale: ReadonlySet<string>,
): ReadonlyMap<string, DiscoveredResource> {
  const next = new Map<string, DiscoveredResource>();
  for (const each of resources) {
    const id = `${each.group}/${each.plural}`;
    const old = known.get(id);
    const isSame =
      old !== undefined && old.version === each.version && old.kind === each.kind && old.namespaced === each.namespaced;
    if (isSame) next.set(id, old);
    else if (!next.has(id)) next.set(id, each);
  }
  for (const [id, old] of known) {
    if (!next.has(id) && stale.has(`${old.group}/${old.version}`)) next.set(id, old);
  }
  return next;
}

/** Returns each resource once, in its preferred version: all versions show the same objects. */
export function preferredOnly(resources: readonly DiscoveredResource[]): readonly DiscoveredResource[] {
  return [...nextKinds(new Map(), resources, new Set()).values()];
}

export function supports(resource: DiscoveredResource, ...verbs: readonly string[]): boolean {
  return verbs.every((each) => resource.verbs.includes(each));
}
