/**
 * Adds a finalizer that keeps a deleted CRD until its custom resources are deleted. A controller then removes the
 * finalizer.
 */
import { type Draft, findCondition, formatTime, type KubeObject, setCondition } from "#api/index.ts";
import type { CustomResourceDefinition } from "#api/types/apiextensions.v1.ts";
import type { LifecycleRules } from "../registry/lifecycle/rules.ts";

const cleanupFinalizer = "customresourcecleanup.apiextensions.k8s.io";

export const crdLifecycle: LifecycleRules = {
  group: "apiextensions.k8s.io",
  plural: "customresourcedefinitions",
  beforeDelete(object: KubeObject, nowMs: number) {
    const definition = object as Draft<CustomResourceDefinition>;
    const { metadata, status } = definition;
    if (metadata.deletionTimestamp !== undefined || findCondition(status?.conditions, "Terminating")) return;
    metadata.finalizers = [...new Set([...(metadata.finalizers ?? []), cleanupFinalizer])];
    const condition = {
      type: "Terminating",
      status: "True",
      reason: "InstanceDeletionPending",
      message: "CustomResourceDefinition marked for deletion; CustomResource deletion will begin soon",
    };
    definition.status = { ...status, conditions: setCondition(status?.conditions, condition, formatTime(nowMs)) };
  },
};
