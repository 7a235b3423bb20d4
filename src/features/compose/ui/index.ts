/** What the dashboard needs to deploy a pasted file. Only its engine bundle may import the values. */
export {
  type ComposeDeployPlan,
  type OpenedProject,
  openProject,
  planDeployment,
  type ProjectRef,
} from "./pasted-project.ts";
export type { ComposeSource } from "./stored-file.ts";
