/** What a feature needs to write a controller. Unlike `index.ts`, it does not load the core controllers. */
export {
  catchUpMs,
  type ChooseNodeForVolumes,
  type ControllerContext,
  type ControllerDescriptor,
  type ControllerOptions,
  defineController,
  eventPermission,
  type PolicyRule,
  type Watch,
  watch,
  watchChanges,
} from "./controller.ts";
export { addressesOf, concernsAddresses, isEligible } from "./load-balancer/node-addresses.ts";
export { removeFromNode } from "./local-volumes/node-disks.ts";
export { keepPlaceholders, placeholderPermission } from "./shared/placeholders.ts";
export { createIfAbsent, deleteObject, ifFound, unlessChanged, writeAll, writeStatus } from "./shared/writes.ts";
