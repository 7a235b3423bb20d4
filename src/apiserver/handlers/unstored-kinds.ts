/** Kinds that are served but never stored: reviews, bindings and metrics. To add one, add an entry to the list. */
import { defineResource, type ResourceDefinition } from "#api/index.ts";
import type { Binding } from "#api/types/core.v1.ts";
import { nodeMetrics, podMetrics, readMetrics } from "../resource-metrics/handler.ts";
import { bindPodToNode } from "./pods/binding.ts";
import { decodeKind } from "./write/decode.ts";
import type { ResourceRequest } from "./request.ts";
import {
  handleAccessReview,
  handleLocalAccessReview,
  handleSelfAccessReview,
  handleSelfRulesReview,
  handleSelfSubjectReview,
  handleTokenReview,
} from "./reviews.ts";

interface UnstoredResource {
  readonly definition: ResourceDefinition;
  /** Handles all verbs of the definition. */
  answer(request: ResourceRequest): Promise<Response>;
}

const authentication = { group: "authentication.k8s.io", version: "v1" } as const;
const authorization = { group: "authorization.k8s.io", version: "v1" } as const;

export const virtualResources: readonly UnstoredResource[] = [
  {
    definition: define({ group: "", version: "v1", kind: "Binding", namespaced: true, type: "core/v1.Binding" }),
    answer: async (request) => bindPodToNode(request, await decodeKind<Binding>(request.context, "core/v1.Binding")),
  },
  {
    definition: define({ ...authentication, kind: "SelfSubjectReview", type: "authentication/v1.SelfSubjectReview" }),
    answer: handleSelfSubjectReview,
  },
  {
    definition: define({ ...authentication, kind: "TokenReview", type: "authentication/v1.TokenReview" }),
    answer: handleTokenReview,
  },
  {
    definition: define({
      ...authorization,
      kind: "SelfSubjectAccessReview",
      type: "authorization/v1.SelfSubjectAccessReview",
    }),
    answer: handleSelfAccessReview,
  },
  {
    definition: define({ ...authorization, kind: "SubjectAccessReview", type: "authorization/v1.SubjectAccessReview" }),
    answer: handleAccessReview,
  },
  {
    definition: define({
      ...authorization,
      kind: "LocalSubjectAccessReview",
      type: "authorization/v1.LocalSubjectAccessReview",
      namespaced: true,
    }),
    answer: handleLocalAccessReview,
  },
  {
    definition: define({
      ...authorization,
      kind: "SelfSubjectRulesReview",
      type: "authorization/v1.SelfSubjectRulesReview",
    }),
    answer: handleSelfRulesReview,
  },
  { definition: nodeMetrics, answer: readMetrics },
  { definition: podMetrics, answer: readMetrics },
];

export function findVirtualResource(definition: ResourceDefinition): UnstoredResource | undefined {
  return virtualResources.find((each) => each.definition === definition);
}

function define(of: {
  readonly group: string;
  readonly version: string;
  readonly kind: string;
  readonly type: string;
  readonly namespaced?: boolean;
}): ResourceDefinition {
  const plural = `${of.kind.toLowerCase()}s`;
  return defineResource({ namespaced: false, ...of, plural, verbs: ["create"], columns: [] });
}
