/** Computes a terminating namespace's conditions and whether it is empty. Pure. */
import { formatTime, setCondition } from "#api/index.ts";
import type { Namespace, NamespaceCondition } from "#api/types/core.v1.ts";

export const namespaceFinalizer = "kubernetes";

export interface RemainingResource {
  /** The resource and group as upstream prints them: `deployments.apps`, or `pods.` for the core group. */
  readonly resource: string;
  readonly count: number;
  /** Number of remaining objects per finalizer. */
  readonly finalizers: ReadonlyMap<string, number>;
}

export interface NamespaceInput {
  readonly namespace: Namespace;
  readonly remainders: readonly RemainingResource[];
  readonly discoveryErrors: readonly string[];
  readonly contentErrors: readonly string[];
  readonly nowMs: number;
}

export interface NamespacePlan {
  readonly conditions: NamespaceCondition[];
  /** The namespace is known to be empty, so its finalizer can be removed. */
  readonly finalize: boolean;
}

export function planNamespace(input: NamespaceInput): NamespacePlan {
  const { namespace, remainders, discoveryErrors, contentErrors, nowMs } = input;
  const remaining = remainders.filter((each) => each.count > 0);
  const finalizers = new Map<string, number>();
  for (const each of remaining) {
    for (const [name, count] of each.finalizers) finalizers.set(name, (finalizers.get(name) ?? 0) + count);
  }
  const next: NamespaceCondition[] = [
    discoveryErrors.length > 0
      ? {
          type: "NamespaceDeletionDiscoveryFailure",
          status: "True",
          reason: "DiscoveryFailed",
          message: `Discovery failed for some groups, ${discoveryErrors.length} failing: ${discoveryErrors.join(", ")}`,
        }
      : {
          type: "NamespaceDeletionDiscoveryFailure",
          status: "False",
          reason: "ResourcesDiscovered",
          message: "All resources successfully discovered",
        },
    {
      type: "NamespaceDeletionGroupVersionParsingFailure",
      status: "False",
      reason: "ParsedGroupVersions",
      message: "All legacy kube types successfully parsed",
    },
    contentErrors.length > 0
      ? {
          type: "NamespaceDeletionContentFailure",
          status: "True",
          reason: "ContentDeletionFailed",
          message: `Failed to delete all resource types, ${contentErrors.length} remaining: ${contentErrors.join(", ")}`,
        }
      : {
          type: "NamespaceDeletionContentFailure",
          status: "False",
          reason: "ContentDeleted",
          message: "All content successfully deleted, may be waiting on finalization",
        },
    remaining.length > 0
      ? {
          type: "NamespaceContentRemaining",
          status: "True",
          reason: "SomeResourcesRemain",
          message: `Some resources are remaining: ${listed(
            remaining.map((each) => `${each.resource} has ${each.count} resource instances`),
          )}`,
        }
      : {
          type: "NamespaceContentRemaining",
          status: "False",
          reason: "ContentRemoved",
          message: "All content successfully removed",
        },
    finalizers.size > 0
      ? {
          type: "NamespaceFinalizersRemaining",
          status: "True",
          reason: "SomeFinalizersRemain",
          message: `Some content in the namespace has finalizers remaining: ${listed(
            [...finalizers].map(([name, count]) => `${name} in ${count} resource instances`),
          )}`,
        }
      : {
          type: "NamespaceFinalizersRemaining",
          status: "False",
          reason: "ContentHasNoFinalizers",
          message: "All content-preserving finalizers finished",
        },
  ];
  const at = formatTime(nowMs);
  const conditions = next.reduce((all, each) => setCondition(all, each, at), namespace.status?.conditions ?? []);
  const finalize = remaining.length === 0 && discoveryErrors.length === 0 && contentErrors.length === 0;
  return { conditions, finalize };
}

function listed(items: readonly string[]): string {
  return [...items].sort().join(", ");
}
