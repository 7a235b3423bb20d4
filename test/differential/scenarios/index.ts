/** The written scenarios. Each has a recording of upstream's results. */
import { join } from "node:path";
import { daemonSetScenarios } from "./daemonsets.ts";
import { deploymentScenarios } from "./deployments.ts";
import { endpointScenarios } from "./endpoints.ts";
import { jobScenarios } from "./jobs.ts";
import { policyScenarios } from "./policies.ts";
import { schedulerScenarios } from "./scheduler.ts";
import { statefulSetScenarios } from "./statefulsets.ts";
import { volumeScenarios } from "./volumes.ts";

export const writtenScenarios = Object.entries({
  ...daemonSetScenarios,
  ...deploymentScenarios,
  ...endpointScenarios,
  ...jobScenarios,
  ...policyScenarios,
  ...schedulerScenarios,
  ...statefulSetScenarios,
  ...volumeScenarios,
});

export const recordingsDirectory = join(import.meta.dir, "..", "recordings");
