/** Detects restrictions that the agent inherited, cannot undo, and would pass on to pods. */
import { accessSync, constants } from "node:fs";
import type { ComponentProblem } from "#api/problems/index.ts";
import { irreversibleRestrictions } from "#lib/linux/io.ts";
import type { NodeConfig } from "../../config/node-config.ts";

/** Only the embedded runtime passes on process restrictions. Other runtimes start pods from their own daemon. */
export function inheritedLimitProblems({ runtime }: NodeConfig): readonly ComponentProblem[] {
  const faults: ComponentProblem[] = [];
  const restrictions = runtime === "embedded" ? irreversibleRestrictions() : [];
  if (restrictions.length > 0) {
    faults.push({
      code: "HostRestricted",
      detail: `pods inherit ${restrictions.join(", and ")} from the agent`,
      remedy: 'Start the agent without these restrictions, as "agent install" does, and delete the pods on this node.',
    });
  }
  if (runtime !== "simulated" && areSysctlsReadOnly()) {
    faults.push({
      code: "HostRestricted",
      detail: "/proc/sys is read-only, so networking cannot be set up for new pods",
      remedy: 'Run "mount -o remount,rw /proc/sys".',
    });
  }
  return faults;
}

function areSysctlsReadOnly(): boolean {
  try {
    accessSync("/proc/sys/net/ipv4/ip_forward", constants.W_OK);
    return false;
  } catch (error) {
    return (error as NodeJS.ErrnoException).code === "EROFS";
  }
}
