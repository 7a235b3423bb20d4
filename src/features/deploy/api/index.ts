export { applyChange, deployExample, type SettingsChange } from "./change.ts";
export * from "./deploy.ts";
export { readRollout } from "./rollout.ts";
export { deployedApplicationOf } from "./settings.ts";
