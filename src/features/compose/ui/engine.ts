/**
 * The code behind `agent compose`. It is a separate bundle, so that the many src/api modules that it imports stay out
 * of the dashboard's initial download.
 */
export { createClient } from "#api/client/index.ts";
export { restart, start, stop } from "../api/index.ts";
export { openProject, planDeployment } from "./pasted-project.ts";
