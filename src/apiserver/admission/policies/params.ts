/** Resolves the parameter objects that a binding passes to its policy. */
import {
  groupVersion,
  type KubeObject,
  type ResourceDefinition,
  selectorFromLabelSelector,
  selectorMatches,
} from "#api/index.ts";
import type { ParamKind, ParamRef } from "#api/types/admissionregistration.v1.ts";
import type { PluginContext } from "../plugin.ts";

/** A policy or binding cannot be evaluated as configured. The message is returned to the client. */
export class PolicyConfigurationError extends Error {
  override readonly name = "PolicyConfigurationError";
}

/** Throws PolicyConfigurationError when the kind is not served. */
export function paramDefinition(
  { definitionOf }: PluginContext,
  { apiVersion = "", kind = "" }: ParamKind,
): ResourceDefinition {
  const definition = definitionOf(apiVersion, kind);
  if (definition) return definition;
  const version = apiVersion.includes("/") ? apiVersion : `/${apiVersion}`;
  throw new PolicyConfigurationError(`failed to find resource referenced by paramKind: '${version}, Kind=${kind}'`);
}

/**
 * The policy is evaluated once for each parameter object, and not at all when there is none. Throws PolicyConfigurationError.
 */
export async function findParams(
  { objects }: PluginContext,
  definition: ResourceDefinition,
  { name = "", namespace: ownNamespace = "", selector, parameterNotFoundAction }: ParamRef,
  requestNamespace: string,
): Promise<readonly KubeObject[]> {
  if (!definition.namespaced && ownNamespace !== "") {
    throw new PolicyConfigurationError("paramRef.namespace must not be provided for a cluster-scoped `paramKind`");
  }
  const namespace = definition.namespaced ? ownNamespace || requestNamespace : "";
  if (definition.namespaced && namespace === "") {
    throw new PolicyConfigurationError(
      "cannot use namespaced paramRef in policy binding that matches cluster-scoped resources",
    );
  }
  const found = await objects(definition, { namespace, name });
  const chosen = name === "" ? selectorFromLabelSelector(selector ?? {}) : [];
  const params = found.filter(({ metadata }) => selectorMatches(chosen, metadata.labels));
  if (params.length === 0 && parameterNotFoundAction === "Deny") {
    throw new PolicyConfigurationError("no params found for policy binding with `Deny` parameterNotFoundAction");
  }
  return params.map((param) => ({ ...param, apiVersion: groupVersion(definition), kind: definition.kind }));
}
