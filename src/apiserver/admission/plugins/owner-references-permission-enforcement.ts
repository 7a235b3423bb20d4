/**
 * OwnerReferencesPermissionEnforcement: deleting an owner deletes its dependents, so changing an object's owners
 * requires permission to delete it. Setting `blockOwnerDeletion` requires permission to update the owner's finalizers.
 * Disabled by default.
 *
 * @see k8s.io/kubernetes/plugin/pkg/admission/gc
 */
import { forbidden, type KubeObject } from "#api/index.ts";
import type { OwnerReference } from "#api/types/meta.v1.ts";
import { equalJson } from "#lib/base/index.ts";
import { resourceName } from "../../registry/keys.ts";
import type { AdmissionPlugin, AdmissionRequest, PluginContext } from "../plugin.ts";

export function ownerReferencesPermissionEnforcement(context: PluginContext): AdmissionPlugin {
  return {
    name: "OwnerReferencesPermissionEnforcement",
    isOptional: true,
    operations: ["CREATE", "UPDATE"],
    matches: () => true,
    async validate(request) {
      const added = blockingOwners(request.object).filter(
        ({ uid }) => !blockingOwners(request.old).some((known) => known.uid === uid),
      );
      const isChanged = !equalJson(owners(request.object), owners(request.old));
      if (isChanged) await checkDelete(context, request);
      // The owner's kind may not be served yet, for example during a restore.
      if (added.length === 0 || (await context.allows(request.user, updateAllFinalizers))) return;
      for (const owner of added) await checkFinalizers(context, request, owner);
    },
  };
}

const updateAllFinalizers = {
  type: "resource",
  verb: "update",
  group: "*",
  resource: "*/finalizers",
  namespace: "",
  name: "*",
} as const;

const owners = (object: KubeObject | undefined): readonly OwnerReference[] => object?.metadata.ownerReferences ?? [];
const blockingOwners = (object: KubeObject | undefined) => owners(object).filter((each) => each.blockOwnerDeletion);

async function checkDelete({ allows }: PluginContext, request: AdmissionRequest): Promise<void> {
  const { definition, namespace, name, user, old } = request;
  // A new object can have any owner.
  if (old === undefined) return;
  const target = { group: definition.group, resource: definition.plural, namespace, name };
  if (await allows(user, { type: "resource", verb: "delete", ...target })) return;
  throw forbidden(resourceName(definition), name, "cannot set an ownerRef on a resource you can't delete: ");
}

async function checkFinalizers(
  context: PluginContext,
  request: AdmissionRequest,
  owner: OwnerReference,
): Promise<void> {
  const { definition, namespace, name, user } = request;
  const found = context.definitionOf(owner.apiVersion, owner.kind);
  const refuse = (why: string) => forbidden(resourceName(definition), name, `cannot set blockOwnerDeletion ${why}`);
  if (found === undefined) {
    throw refuse(`in this case because cannot find RESTMapping for APIVersion ${owner.apiVersion} Kind ${owner.kind}`);
  }
  const target = {
    group: found.group,
    resource: `${found.plural}/finalizers`,
    namespace: found.namespaced ? namespace : "",
    name: owner.name,
  };
  if (await context.allows(user, { type: "resource", verb: "update", ...target })) return;
  throw refuse("if an ownerReference refers to a resource you can't set finalizers on: ");
}
