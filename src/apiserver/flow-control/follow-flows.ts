/** Configures flow control from the FlowSchemas and PriorityLevelConfigurations in the watch cache. */
import type { FlowSchema, PriorityLevelConfiguration } from "#api/types/flowcontrol.v1.ts";
import type { CacheEntry } from "../cache/entry.ts";
import type { WatchCache } from "../cache/watch-cache.ts";
import { decodeStoredObject } from "../registry/stored.ts";
import type { ApiScheme } from "../registry/scheme.ts";
import type { World } from "#lib/base/index.ts";
import type { ApiServerLimits } from "../limits.ts";
import { flowSchemas, priorityLevels } from "./bootstrap-flows.ts";
import { FlowControl } from "./flow-control.ts";

export function createFlowControl(of: {
  readonly world: World;
  readonly limits: ApiServerLimits;
  readonly cache: WatchCache;
  readonly versions: ApiScheme;
}): FlowControl {
  const { world, limits, cache, versions } = of;
  const control = new FlowControl({
    clock: world.clock,
    totalSeats: limits.inFlightMax,
    waitMaxMs: limits.queueWaitMs,
    defaults: { schemas: flowSchemas, levels: priorityLevels },
  });
  const follow = (resource: string, set: (entry: CacheEntry) => void, remove: (name: string) => void) => {
    const definition = versions.find({ group: "flowcontrol.apiserver.k8s.io", version: "v1", resource });
    if (definition === undefined) return;
    const names = new Set<string>();
    cache.resource(definition).follow({
      set(entry) {
        names.add(entry.name);
        set(entry);
      },
      delete({ name }) {
        names.delete(name);
        remove(name);
      },
      clear() {
        for (const name of names) remove(name);
        names.clear();
      },
    });
  };
  follow(
    "flowschemas",
    (entry) => control.setSchema(decodeStoredObject(entry) as FlowSchema),
    (name) => control.deleteSchema(name),
  );
  follow(
    "prioritylevelconfigurations",
    (entry) => control.setLevel(decodeStoredObject(entry) as PriorityLevelConfiguration),
    (name) => control.deleteLevel(name),
  );
  return control;
}
