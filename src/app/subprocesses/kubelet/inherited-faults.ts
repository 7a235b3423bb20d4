/** Finds what the agent has inherited, cannot undo, and would pass on to pods. */
import { accessSync, constants } from "node:fs";
import { lastingRestrictions } from "#lib/linux/io.ts";
import type { NodeConfig } from "../../config/node-config.ts";

/** Returns the faults with their remedies as one text, or undefined. Other runtimes start pods from their own daemon. */
export function inheritedFaults({ runtime }: NodeConfig): string | undefined {
  const restrictions = runtime === "embedded" ? lastingRestrictions() : [];
  const faults = [
    restrictions.length > 0 &&
      `pods inherit ${restrictions.join(", and ")} from the agent; start the agent without that, as "agent install" ` +
        "does, and delete the pods of this node",
    runtime !== "simulated" &&
      areSysctlsReadOnly() &&
      '/proc/sys is read-only, so the network of new pods cannot be set up; run "mount -o remount,rw /proc/sys"',
  ];
  return faults.filter(Boolean).join("\n") || undefined;
}

function areSysctlsReadOnly(): boolean {
  try {
    accessSync("/proc/sys/net/ipv4/ip_forward", constants.W_OK);
    return false;
  } catch (error) {
    return (error as NodeJS.ErrnoException).code === "EROFS";
  }
}
