/** Periodically repairs the host's firewall rules and network settings that pods depend on. */
import type { ComponentProblem } from "#api/problems/index.ts";
import { repeat } from "#lib/base/index.ts";
import { findFirewallCommand } from "../../checks/firewall.ts";
import { defineComponent, startedComponent } from "../../components/component.ts";
import { hasBuiltInNetwork } from "../../config/features.ts";
import { containerRuntime } from "./runtime.ts";

const hostRepairMs = 2_000;

export const hostRepair = defineComponent({
  name: "host-network",
  runsIn: "kubelet",
  isEnabled: hasBuiltInNetwork,
  needs: { runtime: containerRuntime },
  onError: "restart",
  async start({ world, config, print, runtime }) {
    const opening = await findFirewallCommand(config);
    if (opening) print("firewall", `${opening.firewalls}; to let other machines in, run: ${opening.command}`);
    const state = { problems: [] as readonly ComponentProblem[] };
    const repair = async () => {
      state.problems = await runtime.network!.repairHost();
    };
    return startedComponent(state, repeat(world.clock, hostRepairMs, repair));
  },
  health: ({ problems }) => problems,
});
