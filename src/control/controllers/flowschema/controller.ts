/**
 * Maintains the Dangling condition of FlowSchemas, which reports a missing priority level.
 *
 * @see k8s.io/apiserver/pkg/util/flowcontrol
 */
import { resourceReferences } from "#api/client/index.ts";
import { defineController, watch } from "../controller.ts";
import { writeStatus } from "../shared/writes.ts";
import { planFlowSchemaStatus } from "./plan.ts";

const { flowSchemas: schemaResource, priorityLevelConfigurations: levelResource } = resourceReferences;

export const flowSchemaController = defineController({
  name: "flowschema-controller",
  for: schemaResource,
  concurrency: 1,
  isAlwaysOn: true,
  permissions: [{ apiGroups: ["flowcontrol.apiserver.k8s.io"], resources: ["flowschemas/status"], verbs: ["update"] }],
  setUp({ client, informers, world }, schemas) {
    const levels = informers.informer(levelResource);
    const schemasWith = ({ metadata }: { readonly metadata: { readonly name?: string } }) =>
      [...schemas.list()]
        .filter(({ spec }) => spec?.priorityLevelConfiguration.name === metadata.name)
        .map((schema) => schema.metadata.name);
    return {
      watches: [watch(levels, schemasWith)],
      async reconcile(schema) {
        const hasLevel = levels.get(schema.spec?.priorityLevelConfiguration.name ?? "") !== undefined;
        const status = planFlowSchemaStatus(schema, hasLevel, world.clock.now());
        if (status !== undefined) await writeStatus(client, schemaResource, schema, status);
      },
    };
  },
});
