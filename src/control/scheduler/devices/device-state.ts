/** Watches ResourceClaims, DeviceClasses and ResourceSlices, and serves them to scheduling decisions. */
import { resourceReferences, type Informer, type InformerChange, type InformerSet } from "#api/client/index.ts";
import { selectsDevice, semanticallyEqual } from "#api/index.ts";
import type { DeviceClass, DeviceTaintRule, ResourceClaim, ResourceSlice } from "#api/types/resource.v1.ts";
import { ResourceClaimCache, claimKey } from "./claim-cache.ts";
import type { DeviceLister } from "./claims.ts";
import { DevicePools } from "./pools.ts";

export interface DeviceHandlers {
  /** Called when devices, classes or allocations change in a way that may let more pods fit. */
  readonly onDevices: () => void;
  /** Called with `namespace/name` when a claim is added or its status changes. */
  readonly onClaim: (key: string) => void;
}

export class DeviceState {
  readonly #pools = new DevicePools();
  readonly #handlers: DeviceHandlers;
  readonly cache = new ResourceClaimCache((device) => this.#pools.touch(device));
  readonly claims: Informer<ResourceClaim>;
  readonly classes: Informer<DeviceClass>;
  readonly lister: DeviceLister;

  constructor(informers: InformerSet, handlers: DeviceHandlers) {
    this.#handlers = handlers;
    this.claims = informers.informer(resourceReferences.resourceClaims);
    this.classes = informers.informer(resourceReferences.deviceClasses);
    const slices = informers.informer(resourceReferences.resourceSlices);
    const rules = informers.informer(resourceReferences.deviceTaintRules);
    const put = (slice: ResourceSlice) => this.#pools.put(withTaintsOfRules(slice, [...rules.list()]));
    rules.subscribe((change) => {
      if (change.type === "updated" && semanticallyEqual(change.old.spec, change.object.spec)) return;
      for (const slice of slices.list()) put(slice);
      handlers.onDevices();
    });
    slices.subscribe((change) => {
      if (change.type !== "added") this.#pools.delete(change.type === "updated" ? change.old : change.object);
      if (change.type !== "deleted") put(change.object);
      handlers.onDevices();
    });
    this.classes.subscribe(() => {
      this.#pools.touchAll();
      handlers.onDevices();
    });
    this.claims.subscribe((change) => this.#onClaim(change));
    this.lister = {
      resourceClaim: (key) => this.cache.claim(key),
      deviceClass: (name) => this.classes.get(name),
      poolsAt: (node) => this.#pools.at(node),
      usageOf: (device) => this.cache.usageOf(device),
      changesSince: (mark) => this.#pools.changesSince(mark),
    };
  }

  #onClaim(change: InformerChange<ResourceClaim>): void {
    const { object } = change;
    if (change.type === "deleted") this.cache.delete(object);
    else this.cache.put(object);
    const before = change.type === "updated" ? change.old : change.type === "deleted" ? object : undefined;
    const hasDevices = change.type !== "deleted" && object.status?.allocation !== undefined;
    if (before?.status?.allocation && !hasDevices) this.#handlers.onDevices();
    if (!before || !semanticallyEqual(before.status, object.status)) this.#handlers.onClaim(claimKey(object));
  }
}

/** Returns the slice with the rules' taints added to its devices. */
function withTaintsOfRules(slice: ResourceSlice, rules: readonly DeviceTaintRule[]): ResourceSlice {
  const { driver, pool, devices } = slice.spec;
  if (rules.length === 0 || !devices) return slice;
  const tainted = devices.map((device) => {
    const matching = rules.filter((rule) => selectsDevice(rule, { driver, pool: pool.name, device: device.name }));
    return { ...device, taints: [...(device.taints ?? []), ...matching.map(({ spec }) => spec.taint!)] };
  });
  return { ...slice, spec: { ...slice.spec, devices: tainted } };
}
