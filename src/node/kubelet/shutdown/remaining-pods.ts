/** Stops pods directly through the runtime, because their kubelet is down or has not stopped them. */
import type { ContainerStatus } from "#node/runtime/index.ts";
import { graceSecondsMin, isContainerLive } from "../pod/plan.ts";
import { type ProbeOrHookHandler, runHook } from "../probes/handlers.ts";
import { InterruptedContainers } from "./interruptions.ts";
import { recordStaleMounts, type StaleMountsOptions } from "./stale-copies.ts";
import { stopInstructionsOf } from "./stop-annotation.ts";

/**
 * Stops all containers and sandboxes, and keeps their records and logs. No kubelet may be using the runtime.
 *
 * @param periodMs the upper limit of each pod's grace period
 * @throws if the runtime still lists a running container afterwards
 */
export async function stopRemainingPods(options: StaleMountsOptions, periodMs: number): Promise<void> {
  const { world, runtime } = options;
  const live = (await runtime.listContainers()).filter(isContainerLive);
  const interruptions = new InterruptedContainers(options);
  await interruptions.load();
  await interruptions.record(live);
  await recordStaleMounts(options);
  const beganMs = world.clock.monotonicMs();

  async function stopContainer(container: ContainerStatus, turn?: Promise<unknown>): Promise<void> {
    const { id: containerId, name } = container;
    const { graceSeconds, preStop } = stopInstructionsOf(container);
    const leftMs = () => beganMs + Math.min(graceSeconds * 1000, periodMs) - world.clock.monotonicMs();
    if (preStop && leftMs() > 0) {
      const target = { pod: { metadata: {} }, container: { name }, containerId, podIp: "", timeoutMs: leftMs() };
      const { ok, output } = await runHook(options, preStop as ProbeOrHookHandler, target);
      if (!ok) world.log.warn("preStop hook failed", { container: name, output });
    }
    await turn;
    await runtime.stopContainer(containerId, Math.max(graceSecondsMin, leftMs() / 1000));
  }

  const stops = (await runtime.listSandboxes()).map(async ({ id }) => {
    const own = live.filter(({ sandboxId }) => sandboxId === id);
    const sidecars = own.filter((each) => stopInstructionsOf(each).isSidecar);
    const apps = Promise.all(own.filter((each) => !sidecars.includes(each)).map((each) => stopContainer(each)));
    await Promise.all([apps, ...sidecars.map((each) => stopContainer(each, apps))]);
    await runtime.stopSandbox(id);
  });
  const failed = (await Promise.allSettled(stops)).find((each) => each.status === "rejected");
  if (failed) throw failed.reason;
  const left = (await runtime.listContainers()).filter(isContainerLive).map(({ name }) => name);
  if (left.length > 0) throw new Error(`these containers are still running: ${left.join(", ")}`);
}
