export { startClusterOnPlatform } from "./cluster.ts";
export type { Platform } from "./platform.ts";
export * from "./public.ts";
export type { SimulationComposition } from "./machine/composition.ts";
