export { releaseController } from "./controller.ts";
export type { ReleaseDriver, ReleaseOptions, ReleaseTool, Rollout } from "./driver.ts";
