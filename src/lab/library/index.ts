export { startClusterOn } from "./cluster.ts";
export type { Platform } from "./platform.ts";
export * from "./public.ts";
