export { NodeAutoscaler } from "./autoscaler.ts";
export { ClusterView } from "./cluster-view.ts";
export type { MachineTransition, PoolMachine } from "./input.ts";
export { planScaling, type ScalingPlan } from "./plan.ts";
export type { MachineProvider } from "./provider.ts";
