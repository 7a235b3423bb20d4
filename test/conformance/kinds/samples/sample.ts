/** The test data for a kind. */
import { groupVersion, type KubeObject, type ResourceDefinition } from "#api/index.ts";
import type { UntypedJson } from "../harness.ts";

/** A description, a change that makes the valid object invalid, and the expected errors. */
export type InvalidCase = readonly [what: string, change: (object: UntypedJson) => void, errors: readonly ErrorText[]];

/** The full text, or a matcher if the message contains a regular expression or a whole object. */
type ErrorText = string | object;

export interface SampleObject {
  readonly metadata: { readonly name: string; readonly [field: string]: unknown };
  readonly [field: string]: unknown;
}

export interface KindSample {
  readonly resource: ResourceDefinition;
  /** Objects that must exist so that the kind is served, with their status. */
  readonly definition?: KubeObject;
  /** The object in a manifest, without apiVersion, kind and namespace. */
  readonly valid: SampleObject;
  /** A second object, if more than the name must differ. */
  readonly other?: SampleObject;
  readonly invalid: readonly InvalidCase[];
  /** Changes that an update rejects. */
  readonly frozen?: readonly InvalidCase[];
  /** A valid change as a merge patch. Undefined if the object cannot change. */
  readonly change?: object;
  /** A valid status. */
  readonly status?: object;
  readonly invalidStatus?: readonly InvalidCase[];
  /** The `kubectl get -o wide` cells after creation, without Name and Age. */
  readonly row?: Readonly<Record<string, string | number | boolean | null>>;
}

/** Adds the values that the server takes from the URL. */
export function withTypeMetaDefaults(resource: ResourceDefinition, object: SampleObject): UntypedJson {
  const { group, version, kind, namespaced } = resource;
  const metadata = { ...object.metadata, ...(namespaced ? { namespace: "default" } : {}) };
  return { apiVersion: groupVersion({ group, version }), kind, ...structuredClone(object), metadata };
}
