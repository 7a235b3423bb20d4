import type { ListMeta, ObjectMeta } from "../types/meta.v1.ts";

/** Any API object in its JSON form, validated or not. Per-kind types are in `types/<group>.<version>.ts`. */
export interface KubeObject {
  apiVersion?: string;
  kind?: string;
  metadata: ObjectMeta;
}

/** An object that has a name, but that may not exist yet. */
export interface NamedObject extends KubeObject {
  metadata: ObjectMeta & { name: string };
}

/** An object that the API server returned. The plain name of a kind, such as `Node`, is such a type. */
export interface LiveObject extends KubeObject {
  metadata: LiveMeta;
}

export interface NamespacedObject extends LiveObject {
  metadata: NamespacedMeta;
}

/** `resourceVersion` stays optional, because the result of a dry run has none. */
export interface LiveMeta extends ObjectMeta {
  name: string;
  uid: string;
}

export interface NamespacedMeta extends LiveMeta {
  namespace: string;
}

/** What defaulting guarantees for the spec of a scalable workload. */
export interface WithReplicas {
  replicas: number;
}

/** What validation guarantees for the spec of a workload. */
export interface WithPodSpec {
  template: { spec: object };
}

declare const draftSpec: unique symbol;

/** Marks a kind whose `spec` is optional until the API server has defaulted and validated it. */
export interface DraftSpec<Spec> {
  /** Phantom field that carries the type of the unvalidated spec. Never set. */
  readonly [draftSpec]?: Spec;
}

/** A `T` that the API server has not accepted yet, such as a request body. Any `T` is also a draft. */
export type Draft<T> = T extends unknown ? KubeObject & Omit<WithDraftSpec<T>, "metadata"> : never;

type WithDraftSpec<T> = typeof draftSpec extends keyof T ? Omit<T, "spec"> & { spec?: T[typeof draftSpec] } : T;

/** A draft that kubun has built itself, and which therefore has a name and a spec. */
export type Manifest<T> = T extends { spec: object }
  ? Draft<T> & NamedObject & { spec: object }
  : Draft<T> & NamedObject;

export interface KubeList<T extends KubeObject = KubeObject> {
  apiVersion?: string;
  kind?: string;
  metadata: ListMeta;
  items: T[];
}

export type WatchEventType = "ADDED" | "MODIFIED" | "DELETED" | "BOOKMARK" | "ERROR";

export interface GroupVersionResource {
  readonly group: string;
  readonly version: string;
  readonly resource: string;
}

/** Returns `apps/v1`, or `v1` for the core group. */
export function groupVersion(of: { readonly group: string; readonly version: string }): string {
  return of.group === "" ? of.version : `${of.group}/${of.version}`;
}

/**
 * Returns the short group name used in type names and operation IDs: `rbac` for rbac.authorization.k8s.io, `core` for
 * the core group.
 */
export const shortGroup = (group: string): string => (group === "" ? "core" : group.split(".")[0]);
