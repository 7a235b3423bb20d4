/**
 * Allocates device plugin devices to pods. An allocation is persisted before a container uses the device, and is
 * removed only after the pod's last container has exited. No two pods therefore share a device, even across a kubelet
 * restart.
 *
 * @see k8s.io/kubernetes/pkg/kubelet/cm/devicemanager
 */
import * as v from "valibot";
import type { ComponentProblem } from "#api/problems/index.ts";
import type { Container, Pod, ResourceStatus } from "#api/types/core.v1.ts";
import { errorMessage, KeyedLock, type Logger } from "#lib/base/index.ts";
import { type Infer, opaqueObject } from "#lib/base/schema/index.ts";
import type { KubeletHost } from "../host.ts";
import type { PluginCall } from "../plugins/plugin-call.ts";
import {
  type DeviceAssignment,
  deviceCandidatesOf,
  chooseDevices,
  type DeviceRequest,
  deviceRequestsOf,
} from "./allocation-plan.ts";
import { allocate, type ContainerEdits, getPreferredAllocation, preStartContainer } from "./device-plugin-api.ts";
import { type DevicePlugin, type DevicePlugins, isHealthy } from "./device-plugins.ts";
import { DevicesError } from "./devices-error.ts";
import { CheckpointStore } from "./records.ts";

export interface DeviceAllocation extends DeviceAssignment {
  readonly edits: ContainerEdits;
}

const podDeviceCheckpointSchema = v.object({
  uid: v.string(),
  allocations: v.array(opaqueObject<DeviceAllocation>()),
});
type PodRecord = Infer<typeof podDeviceCheckpointSchema>;

export interface DeviceAllocationsOptions {
  readonly log: Logger;
  readonly host: KubeletHost;
  readonly call: PluginCall;
  readonly plugins: DevicePlugins;
  readonly directory: string;
  /** Returns the amount of a resource in the status of this Node. */
  readonly capacityOf: (resource: string) => string | undefined;
  /** Called when devices are freed, because other pods may be waiting for them. */
  readonly onReleased: () => void;
}

export class DeviceAllocations {
  readonly #options: DeviceAllocationsOptions;
  readonly #records: CheckpointStore<PodRecord>;
  /** One lock per resource, so that a hung plugin only blocks its own pods. */
  readonly #locks = new KeyedLock();

  constructor(options: DeviceAllocationsOptions) {
    this.#options = options;
    this.#records = new CheckpointStore<PodRecord>(options, podDeviceCheckpointSchema);
  }

  load(): Promise<void> {
    return this.#records.load();
  }

  podUids(): readonly string[] {
    return [...new Set([...this.#records.all.map(({ uid }) => uid), ...this.#records.damaged])];
  }

  /** Returns a container's allocations, or the whole pod's if `container` is omitted. */
  of(podUid: string, container?: string): readonly DeviceAllocation[] {
    const all = this.#records.get(podUid)?.allocations ?? [];
    return container === undefined ? all : all.filter((each) => each.container === container);
  }

  /**
   * Allocates the devices that the pod still lacks. Rejects with a DevicesError if it must wait for a plugin or a
   * device.
   */
  async prepare(pod: Pod): Promise<void> {
    const uid = pod.metadata.uid;
    for (const request of deviceRequestsOf(pod)) {
      const { container, resource } = request;
      // A reinstalled node knows none of its plugins, but has set their resources to 0.
      const isAwaited = this.#options.capacityOf(resource) === "0";
      if (!isAwaited && !this.#options.plugins.isKnown(resource)) continue;
      if (this.of(uid, container).some((each) => each.resource === resource)) continue;
      await this.#locks
        .run(resource, () => this.#allocate(uid, request))
        .catch((error: unknown) => {
          throw new DevicesError(
            "FailedAllocateDevices",
            `Failed to allocate ${resource}: ${errorMessage(error)}`,
            error,
          );
        });
    }
  }

  /** Call this before every container start. Rejects while a plugin is not registered, as after a reboot. */
  async editsFor(pod: Pod, container: Container): Promise<readonly ContainerEdits[]> {
    const allocations = this.of(pod.metadata.uid, container.name);
    for (const { resource, ids } of allocations) {
      const { endpoint, options } = this.#pluginOf(resource);
      if (options.needsPreStart) await this.#options.call(endpoint, preStartContainer, { ids });
    }
    return allocations.map(({ edits }) => edits);
  }

  /** Returns the `allocatedResourcesStatus` of a container (KEP-4680). */
  healthOf(podUid: string, container: string): ResourceStatus[] {
    return this.of(podUid, container).map(({ resource, ids }) => {
      const devices = this.#options.plugins.get(resource)?.devices;
      const healthOf = (id: string) => {
        const health = devices?.find((each) => each.id === id)?.health ?? "Unknown";
        return health === "Healthy" || health === "Unknown" ? health : "Unhealthy";
      };
      return { name: resource, resources: ids.map((id) => ({ resourceID: id, health: healthOf(id) })) };
    });
  }

  /**
   * Reports problems with the devices allocated to these pods. Pods that are still waiting for a device are reported
   * elsewhere.
   */
  problems(pods: readonly Pod[]): readonly ComponentProblem[] {
    const impaired = (detail: string, remedy: string): ComponentProblem => ({
      code: "NodeAgentDegraded",
      detail,
      remedy,
    });
    return pods.flatMap(({ metadata: { uid, namespace, name } }) => {
      const pod = `the pod ${namespace}/${name}`;
      if (this.#records.damaged.has(uid))
        return impaired(
          `The device allocation record of ${pod} was damaged, so its devices may also be given to another pod.`,
          "Delete that pod.",
        );
      return this.of(uid).flatMap(({ resource, ids }) => {
        const devices = this.#options.plugins.get(resource)?.devices ?? [];
        const failed = ids.filter((id) => !devices.some((each) => each.id === id && isHealthy(each)));
        if (failed.length === 0) return [];
        return this.#options.plugins.isConnected(resource)
          ? impaired(
              `The device ${failed.join(", ")} (${resource}) of ${pod} has failed.`,
              "Repair the device, or delete the pod so that it gets another one.",
            )
          : impaired(
              `The device plugin of ${resource} is not running, and ${pod} has one of its devices.`,
              "Restart the plugin.",
            );
      });
    });
  }

  async release(podUid: string): Promise<void> {
    if (!this.podUids().includes(podUid)) return;
    await this.#records.remove(podUid);
    this.#options.onReleased();
  }

  async #allocate(uid: string, request: DeviceRequest): Promise<void> {
    const { call } = this.#options;
    const { resource, count } = request;
    const { endpoint, options, devices } = this.#pluginOf(resource);
    const ofResource = (podUid: string) => this.of(podUid).filter((each) => each.resource === resource);
    const others = this.podUids().filter((each) => each !== uid);
    const candidates = deviceCandidatesOf(request, {
      healthy: devices.filter(isHealthy).map(({ id }) => id),
      own: ofResource(uid),
      taken: new Set(others.flatMap(ofResource).flatMap(({ ids }) => ids)),
    });
    if (candidates.available.length < count)
      throw new Error(
        `the container ${request.container} needs ${count}, and ${candidates.available.length} of ${devices.length} devices are free and healthy`,
      );
    const preference = options.hasPreferences
      ? await call(endpoint, getPreferredAllocation, { containers: [{ ...candidates, count }] })
      : undefined;
    const ids = chooseDevices(candidates, preference?.containers[0]?.ids ?? [], count);
    const [edits] = (await call(endpoint, allocate, { containers: [{ ids }] })).containers;
    if (edits === undefined) throw new Error("the device plugin returned an empty allocation response");
    await this.#records.save({ uid, allocations: [...this.of(uid), { ...request, ids, edits }] });
  }

  #pluginOf(resource: string): DevicePlugin {
    const plugin = this.#options.plugins.get(resource);
    if (plugin) return plugin;
    throw new Error(`the device plugin of ${resource} is not registered on this node; check that its pod is running`);
  }
}
