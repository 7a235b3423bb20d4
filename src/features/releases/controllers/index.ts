export { releaseController } from "./controller.ts";
export type { ReleaseDriver, ReleaseOptions, ReleaseTool, Rollout } from "./driver.ts";
export { listOf, parseOrder, releaseSourceEntries, shortText } from "./order.ts";
