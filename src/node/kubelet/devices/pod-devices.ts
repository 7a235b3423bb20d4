/** Combines the two sources of pod devices: resource claims (DRA) and device plugins. */
import type { Container, Pod } from "#api/types/core.v1.ts";
import type { KubeletHost } from "../host.ts";
import { type DeviceInjection, injectDevices, emptyDeviceInjection, readCdiSpecs } from "./cdi.ts";
import type { DeviceAllocations } from "./device-allocations.ts";
import type { ContainerEdits } from "./device-plugin-api.ts";
import type { PreparedClaims } from "./prepared-claims.ts";

export class PodDevices {
  readonly claims: PreparedClaims;
  readonly allocations: DeviceAllocations;
  readonly #host: KubeletHost;

  constructor({ claims, allocations, host }: Pick<PodDevices, "claims" | "allocations"> & { host: KubeletHost }) {
    this.claims = claims;
    this.allocations = allocations;
    this.#host = host;
  }

  /** Rejects with a DevicesError if the pod cannot start now. */
  async prepare(pod: Pod): Promise<void> {
    await this.claims.prepare(pod);
    await this.allocations.prepare(pod);
  }

  /** Call this before every container start. */
  async injectionFor(pod: Pod, container: Container): Promise<DeviceInjection> {
    const edits = await this.allocations.editsFor(pod, container);
    const names = [
      ...this.claims.devicesOf(pod, container).flatMap(({ cdiDeviceIds }) => cdiDeviceIds),
      ...edits.flatMap(cdiNamesOf),
    ];
    return edits.reduce(
      withEdits,
      names.length > 0 ? injectDevices(await readCdiSpecs(this.#host), names) : emptyDeviceInjection,
    );
  }

  /** Call this once none of the pod's containers is running. See `PreparedClaims.release` for `onFailure`. */
  async release(podUid: string, onFailure: (message: string) => void): Promise<void> {
    await this.allocations.release(podUid);
    await this.claims.release(podUid, onFailure);
  }

  /** Returns the UIDs of the pods that hold devices, including those recorded before a restart. */
  podUids(): readonly string[] {
    return [...this.claims.podUids(), ...this.allocations.podUids()];
  }
}

/** Older plugins list their CDI devices in annotations intended for the runtime. */
function cdiNamesOf({ cdiDevices, annotations }: ContainerEdits): readonly string[] {
  const annotated = annotations
    .filter(({ name }) => name.startsWith("cdi.k8s.io/"))
    .flatMap(({ value }) => value.split(","));
  return [...cdiDevices.map(({ name }) => name), ...annotated];
}

/** Deduplicates by container path, because plugins that advertise one device several times repeat its paths. */
function withEdits(injection: DeviceInjection, { env, mounts, devices }: ContainerEdits): DeviceInjection {
  const once = <T extends { readonly containerPath: string }>(all: readonly T[]) => [
    ...new Map(all.map((each) => [each.containerPath, each])).values(),
  ];
  return {
    ...injection,
    env: [...injection.env, ...env],
    mounts: once([...injection.mounts, ...mounts.map((each) => ({ ...each, propagation: "private" as const }))]),
    devices: once([
      ...injection.devices,
      ...devices.map(({ permissions, ...paths }) => ({ ...paths, readOnly: !permissions.includes("w") })),
    ]),
  };
}
