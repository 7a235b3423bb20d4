/** The admin socket methods shared by servers and workers. */
import type { AdminSocketNode } from "../admin-socket/methods.ts";
import { type ComponentHandle, whileRunning } from "../components/component.ts";
import type { ComponentRunner } from "../components/runner.ts";
import type { NodeConfig } from "../config/node-config.ts";
import { scrub } from "../scrub/scrub.host.ts";
import { checkPoolOf, remoteImageCommands } from "./kubelet.host.ts";
import type { Subprocesses } from "./subprocesses.host.ts";

export function commonAdminHandlers(of: {
  readonly config: NodeConfig;
  readonly runner: ComponentRunner;
  readonly subprocesses: Subprocesses;
  readonly kubelet: ComponentHandle<unknown>;
}): AdminSocketNode {
  const { config, runner, subprocesses, kubelet } = of;
  return {
    images: remoteImageCommands(config, kubelet, subprocesses),
    subprocesses: () => subprocesses.list(),
    components: () => subprocesses.componentsWith(runner),
    offline: () => subprocesses.offlineMode.status,
    stopPods: () => subprocesses.stopPods(),
    scrubber: () => runner.get(whileRunning(scrub)).current(),
    checkPool: (timeMsMax) => checkPoolOf(config, subprocesses, timeMsMax),
    injectError: (name) => runner.injectError(name),
  };
}
