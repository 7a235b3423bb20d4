/** The flag list for the CLI. Keep its imports light, because every command loads it. */
export { flagGroups } from "./flags.ts";
export type { NodeFlag } from "./node-flag.ts";
