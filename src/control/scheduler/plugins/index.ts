/** The scheduling plugins. To add one, create a file in this directory and list it here. */
import { defaultPreemption } from "./default-preemption.ts";
import { dynamicResources } from "./dynamic-resources.ts";
import { gangScheduling } from "./gang-scheduling.ts";
import { imageLocality } from "./image-locality.ts";
import { interPodAffinity } from "./inter-pod-affinity.ts";
import { nodeAffinity } from "./node-affinity.ts";
import { nodeNamePlugin } from "./node-name.ts";
import { nodePortsPlugin } from "./node-ports.ts";
import { nodeResourcesBalancedAllocation } from "./node-resources-balanced-allocation.ts";
import { nodeResourcesFit } from "./node-resources-fit.ts";
import { nodeUnschedulable } from "./node-unschedulable.ts";
import { nodeVolumeLimits } from "./node-volume-limits.ts";
import type { Plugin } from "./plugin.ts";
import { podTopologySpread } from "./pod-topology-spread.ts";
import { schedulingGates } from "./scheduling-gates.ts";
import { taintToleration } from "./taint-toleration.ts";
import { volumeBinding } from "./volume-binding.ts";
import { volumeRestrictions } from "./volume-restrictions.ts";
import { volumeZone } from "./volume-zone.ts";

const list: readonly Plugin[] = [
  schedulingGates,
  gangScheduling,
  nodeUnschedulable,
  nodeNamePlugin,
  taintToleration,
  nodeAffinity,
  nodePortsPlugin,
  nodeResourcesFit,
  volumeRestrictions,
  nodeVolumeLimits,
  volumeBinding,
  volumeZone,
  podTopologySpread,
  interPodAffinity,
  dynamicResources,
  defaultPreemption,
  nodeResourcesBalancedAllocation,
  imageLocality,
];

/**
 * Filters run in this order. Those that the engine must run on every node come last, because they are the most
 * expensive.
 */
export const schedulerPlugins: readonly Plugin[] = [
  ...list.filter((each) => each.engine?.filter || !each.filter),
  ...list.filter((each) => !each.engine?.filter && each.filter),
];
