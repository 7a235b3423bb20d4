/**
 * Tracks the served kinds for controllers that handle every kind. Reruns discovery when a CRD or APIService changes,
 * and every 30 seconds.
 */
import type { KubeObject } from "#api/index.ts";
import { type Cancel, exactBackoffMs, type World } from "#lib/base/index.ts";
import {
  type Client,
  type DiscoveredResource,
  discoverResources,
  type InformerSet,
  type ResourceReference,
  resourceReferences,
} from "#api/client/index.ts";

/** Delay between a change and discovery, so that several changes share one discovery. */
const settleMs = 100;
const restMs = 30_000;
const retry = { initialMs: 500, maxMs: 5_000 };

export interface KindSubscriber {
  added(kind: DiscoveredResource): void;
  /** `ended` resolves once the kind's informers have delivered their last event. */
  removed?(kind: DiscoveredResource, ended: Promise<void>): void;
}

export interface ServedKinds {
  /** Resolves after the first discovery. */
  readonly ready: Promise<void>;
  /** Returns the kind in its preferred version, or undefined if it is not served. */
  find(of: { readonly group: string; readonly plural: string }): DiscoveredResource | undefined;
  /** Finds the kind that an object reference points to, ignoring its version. */
  findKind(of: { readonly apiVersion?: string; readonly kind: string }): DiscoveredResource | undefined;
  /** Reports all current kinds as added, then reports changes. */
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
  let failures = 0;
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
      failures = 0;
      if (stale.length > 0) world.log.warn("discovery of some groups failed", { stale });
      if (!stopped) update(mergeDiscoveredKinds(known, resources, new Set(stale)));
    } catch (error) {
      if (!stopped) world.log.warn("discovery failed", { error });
      nextMs = exactBackoffMs(retry, failures++);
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
    // Do not reset the timer on every change, or a steady stream of changes would delay discovery indefinitely.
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
 * Returns the kinds by `group/plural`. A known kind keeps its version for as long as that is served, and a new kind
 * uses its preferred version. Kinds in stale groups are kept unchanged.
 */
export function mergeDiscoveredKinds(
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

/** Returns each resource once, in its preferred version, because all versions serve the same objects. */
export function preferredVersionsOnly(resources: readonly DiscoveredResource[]): readonly DiscoveredResource[] {
  return [...mergeDiscoveredKinds(new Map(), resources, new Set()).values()];
}

export function supportsVerbs(resource: DiscoveredResource, ...verbs: readonly string[]): boolean {
  return verbs.every((each) => resource.verbs.includes(each));
}
