export { createApplication, deployReleaseContextOf, planDeploy, removeApplication } from "./deploy.ts";
export type { DeployHandle } from "./objects.ts";
export { planDeployRollback } from "./rollback.ts";
export { listNewestPods } from "./wait.ts";
