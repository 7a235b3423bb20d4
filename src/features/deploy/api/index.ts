export {
  createApplication,
  declareApplication,
  deployApplicationOf,
  planDeploy,
  removeApplication,
  subjectOf,
} from "./deploy.ts";
export { deployedApplicationOf } from "./settings.ts";
export { type DeployHandle, listNewestPods } from "./wait.ts";
