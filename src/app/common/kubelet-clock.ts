/** Keeps the kubelet in step with the system clock. */
import { watchClockJumps } from "#lib/base/index.ts";
import { defineComponent, startedWithCleanup } from "../components/component.ts";
import { hasKubelet } from "../config/features.ts";
import { subprocesses } from "./subprocesses.host.ts";

/**
 * Restarts the kubelet process when the system clock jumps, because its deadlines, backoffs and tokens use wall time.
 * This also unblocks a kubelet whose startup hangs because of a wrong clock. Containers keep running.
 */
export const kubeletClock = defineComponent({
  name: "kubelet-clock",
  runsIn: "agent",
  isEnabled: hasKubelet,
  needs: { subprocesses },
  start({ world, subprocesses }) {
    const onStep = (stepMs: number): void => {
      world.log.warn("system clock jumped, restarting the kubelet", { seconds: stepMs / 1000 });
      subprocesses.find("kubelet")?.kill();
    };
    return startedWithCleanup(watchClockJumps(world.clock, onStep));
  },
});
