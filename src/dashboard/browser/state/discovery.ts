/** API discovery: the kinds that the server serves. */
import { signal } from "@preact/signals";
import { type DiscoveredResource, discoverResources } from "#api/client/index.ts";
import {
  type KindName,
  wellKnownResources,
  type Resource,
  resourceName,
  resourceOfKind,
} from "../../model/resources.ts";
import type { ObjectPageRef } from "../../model/routes.ts";
import { request } from "./api.ts";
import { pageRefOf } from "./navigation.ts";

/** Every version of every resource, preferred versions first. Undefined until discovery completes. */
export const discoveredResources = signal<readonly DiscoveredResource[] | undefined>(undefined);

/** Keeps the previous result if the request fails. */
export async function discover(): Promise<void> {
  const raw = (path: string, init?: RequestInit) =>
    request(path, { accept: new Headers(init?.headers).get("accept")! });
  const discovery = await discoverResources({ raw }).catch(() => undefined);
  discoveredResources.value = discovery?.resources ?? discoveredResources.peek() ?? [];
}

const resources = (): readonly Resource[] => [
  ...Object.values(wellKnownResources),
  ...(discoveredResources.value ?? []),
];

export const findResourceByName = (name: string): Resource | undefined =>
  resources().find((each) => resourceName(each) === name);

export const resourceForKind = (name: KindName): Resource | undefined => resourceOfKind(resources(), name);

export interface ObjectLinkTarget extends KindName {
  readonly namespace?: string | undefined;
  readonly name?: string | undefined;
}

/** Returns undefined if the kind is unknown. */
export function pageRefForObjectRef(reference: ObjectLinkTarget): ObjectPageRef | undefined {
  const resource = resourceForKind(reference);
  return resource && reference.name ? pageRefOf(resource, reference) : undefined;
}

/** Returns the preferred version of each resource that can be listed. */
export function listableResources(): readonly DiscoveredResource[] {
  const listable = (discoveredResources.value ?? []).filter(({ verbs }) => verbs.includes("list"));
  return [...Map.groupBy(listable, resourceName).values()].map(([preferred]) => preferred);
}
