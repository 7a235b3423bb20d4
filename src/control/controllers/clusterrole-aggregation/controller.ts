/**
 * Fills each ClusterRole that has an `aggregationRule` (`admin`, `edit`, `view`) with the rules of the ClusterRoles it
 * selects.
 *
 * @see k8s.io/kubernetes/pkg/controller/clusterroleaggregation
 */
import { resourceReferences } from "#api/client/index.ts";
import { defineController, watch } from "../controller.ts";
import { ignoreConflictOrNotFound } from "../shared/writes.ts";
import { planAggregatedRules } from "./plan.ts";

const { clusterRoles: resource } = resourceReferences;

export const clusterRoleAggregationController = defineController({
  name: "clusterrole-aggregation-controller",
  for: resource,
  filter: ({ aggregationRule }) => aggregationRule !== undefined,
  concurrency: 1,
  permissions: [
    {
      apiGroups: ["rbac.authorization.k8s.io"],
      resources: ["clusterroles"],
      // `escalate` is needed because the controller grants permissions that it does not hold itself.
      verbs: ["escalate", "get", "list", "patch", "update", "watch"],
    },
  ],
  setUp({ client }, roles) {
    const aggregated = () =>
      [...roles.list()].flatMap(({ metadata, aggregationRule }) => (aggregationRule ? [metadata.name] : []));
    return {
      watches: [watch(roles, aggregated)],
      async reconcile(role) {
        const rules = planAggregatedRules(role, roles.list());
        if (rules) await ignoreConflictOrNotFound(client.update(resource, { ...role, rules }));
      },
    };
  },
});
