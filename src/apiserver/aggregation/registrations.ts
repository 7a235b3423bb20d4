/**
 * Plans the APIServices for this server's own groups, which `kubectl get apiservices` lists alongside extension
 * servers. Pure.
 */
import { type Draft, type FieldError, forbiddenField, type ResourceDefinition } from "#api/index.ts";
import type { APIService } from "#api/types/apiregistration.v1.ts";
import { groupPriority, isBuiltInGroup, versionPriority } from "./priorities.ts";

export const apiRegistrationGroup = "apiregistration.k8s.io";
/**
 * Groups that get no local APIService. metrics-server takes over `metrics.k8s.io` by installing its own APIService, and
 * Helm would refuse to install that object if it already existed.
 */
const unregistered: readonly string[] = [apiRegistrationGroup, "metrics.k8s.io"];
const managedLabel = "kube-aggregator.kubernetes.io/automanaged";

export interface AutoRegistrationPlan {
  readonly create: readonly Draft<APIService>[];
  readonly remove: readonly string[];
}

/**
 * Prevents an extension server from taking over a built-in group. If that server became unavailable, the built-in API
 * would be unavailable too, including the API needed to fix an APIService or a webhook.
 */
export const registrationRules: Partial<ResourceDefinition> = {
  validateCreate: validateGroup,
  validateUpdate: validateGroup,
};

function validateGroup({ spec }: Draft<APIService>): FieldError[] {
  const { group = "", service } = spec ?? {};
  if (service === undefined || !isBuiltInGroup(group)) return [];
  return [forbiddenField("spec.service", `the group ${JSON.stringify(group)} is served by the API server itself`)];
}

/** Leaves APIServices registered by others alone. */
export function planAutoRegistration(
  definitions: readonly ResourceDefinition[],
  present: readonly APIService[],
): AutoRegistrationPlan {
  const wanted = new Map(
    definitions.filter(({ group }) => !unregistered.includes(group)).map((each) => [nameOf(each), each] as const),
  );
  const names = new Set(present.map(({ metadata }) => metadata.name));
  return {
    create: [...wanted].filter(([name]) => !names.has(name)).map(([, definition]) => registrationOf(definition)),
    remove: present
      .filter(({ metadata, spec }) => spec?.service === undefined && metadata.labels?.[managedLabel] !== undefined)
      .map(({ metadata }) => metadata.name)
      .filter((name) => !wanted.has(name)),
  };
}

const nameOf = ({ group, version }: ResourceDefinition): string => `${version}.${group}`;

function registrationOf(definition: ResourceDefinition): Draft<APIService> {
  const { group, version } = definition;
  return {
    metadata: { name: nameOf(definition), labels: { [managedLabel]: isBuiltInGroup(group) ? "onstart" : "true" } },
    spec: {
      // Omit empty fields, as decoding a request would.
      ...(group === "" ? {} : { group }),
      version,
      groupPriorityMinimum: groupPriority(group),
      versionPriority: versionPriority(group, version),
    },
  };
}
