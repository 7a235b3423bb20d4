/** The core controllers and their runner. `cmd/agent/controllers.ts` adds the feature controllers. */
import type { ControllerDescriptor } from "./controller.ts";
import * as list from "./list.ts";

export const coreControllers: readonly ControllerDescriptor[] = Object.values(list);

export { kubeletServingSigner } from "./certificates/plan.ts";
export type { ControllerDescriptor, ControllerOptions, LoadBalancerOptions, PolicyRule } from "./controller.ts";
export { type ControllerSet, createControllerSet } from "./controller-set.ts";
export type { Controllers } from "./run.ts";
