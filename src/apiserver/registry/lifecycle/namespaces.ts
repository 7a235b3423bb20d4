/** A deleted namespace stays Terminating until the namespace controller has emptied it and removed its finalizer. */
import { conflict, type Draft, type KubeObject } from "#api/index.ts";
import type { Namespace } from "#api/types/core.v1.ts";
import type { LifecycleRules } from "./rules.ts";

export const namespaceLifecycle: LifecycleRules = {
  group: "",
  plural: "namespaces",
  isHeld: (object) => finalizersOf(object).length > 0,
  beforeDelete(object) {
    const namespace = object as Draft<Namespace>;
    if (namespace.metadata.deletionTimestamp !== undefined && finalizersOf(object).length > 0) {
      const why =
        "The system is ensuring all content is removed from this namespace.  Upon completion, this namespace will automatically be purged by the system.";
      throw conflict({ group: "", resource: "namespaces" }, namespace.metadata.name ?? "", why);
    }
    namespace.status = { ...namespace.status, phase: "Terminating" };
  },
};

function finalizersOf(object: KubeObject): readonly string[] {
  return (object as Draft<Namespace>).spec?.finalizers ?? [];
}
