/**
 * Manages the resource claims of this node's pods. Drivers prepare a claim before the first pod that uses it starts,
 * and unprepare the claim after the last such pod has terminated.
 *
 * @see k8s.io/kubernetes/pkg/kubelet/cm/dra
 */
import { needsClaimFromTemplate, isReservedFor, resourceClaimKeys, resourceClaimName } from "#api/index.ts";
import { type Client, clientForPod, resourceReferences } from "#api/client/index.ts";
import type { Container, Pod } from "#api/types/core.v1.ts";
import type { ResourceClaim } from "#api/types/resource.v1.ts";
import { errorMessage, getKey, KeyedLock, type World } from "#lib/base/index.ts";
import type { KubeletHost } from "../host.ts";
import type { PluginCall } from "../plugins/plugin-call.ts";
import { type ResourceClaimCheckpoint, ResourceClaimCheckpoints } from "./resource-claim-checkpoints.ts";
import { DevicesError } from "./devices-error.ts";
import type { PreparedDevice } from "./driver-api.ts";
import type { DraDriver, DraDrivers } from "./drivers.ts";

export interface PreparedClaimsOptions {
  readonly world: World;
  readonly client: Client;
  readonly host: KubeletHost;
  readonly drivers: DraDrivers;
  readonly call: PluginCall;
  readonly directory: string;
}

export interface ClaimedDevice extends PreparedDevice {
  readonly claimName: string;
  readonly driverName: string;
}

const releaseRetryMs = 5_000;

export class PreparedClaims {
  readonly #options: PreparedClaimsOptions;
  readonly #records: ResourceClaimCheckpoints;
  /** One lock per claim UID, which serializes pods that share a claim. */
  readonly #locks = new KeyedLock();
  readonly #pauses = new Set<() => void>();
  #isStopped = false;

  constructor(options: PreparedClaimsOptions) {
    this.#options = options;
    this.#records = new ResourceClaimCheckpoints({ ...options, log: options.world.log });
  }

  /**
   * Prepares the claims of the pod that are not prepared yet. Rejects with a DevicesError if the pod cannot start now.
   */
  async prepare(pod: Pod): Promise<void> {
    try {
      const { namespace = "", name: podName, uid } = pod.metadata;
      if (pod.spec?.resourceClaims?.some((each) => needsClaimFromTemplate(pod, each))) {
        throw new Error(`pod "${namespace}/${podName}": ResourceClaim not created yet`);
      }
      const ready = this.#records.ofPod(uid).filter(({ drivers }) => Object.values(drivers).every(Boolean));
      for (const key of resourceClaimKeys(pod)) {
        const name = key.slice(namespace.length + 1);
        if (ready.some((each) => each.name === name && each.namespace === namespace)) continue;
        const { claim, drivers } = await this.#check(pod, name);
        await this.#locks.run(claim.metadata.uid, () => this.#prepareClaim(pod, claim, drivers));
      }
    } catch (error) {
      // Upstream's message has the same repetition.
      const message = `Failed to prepare dynamic resources: prepare dynamic resources: ${errorMessage(error)}`;
      throw new DevicesError("FailedPrepareDynamicResources", message, error);
    }
  }

  /** Returns the prepared devices that a container uses. */
  devicesOf(pod: Pod, container: Container): readonly ClaimedDevice[] {
    const records = this.#records.ofPod(pod.metadata.uid);
    return requestsOf(pod, container).flatMap(({ claimName = "", request }) =>
      Object.entries(records.find(({ name }) => name === claimName)?.drivers ?? {}).flatMap(([driverName, devices]) =>
        (devices ?? []).filter((each) => isFor(each, request)).map((each) => ({ ...each, claimName, driverName })),
      ),
    );
  }

  /**
   * Unprepares the pod's claims that no other pod uses. Retries until every driver succeeds, and calls `onFailure`
   * after each failed attempt. Call this once none of the pod's containers is running.
   */
  async release(podUid: string, onFailure: (message: string) => void): Promise<void> {
    for (const { uid, name } of this.#records.ofPod(podUid)) {
      while (!this.#isStopped) {
        try {
          await this.#locks.run(uid, () => this.#releaseClaim(podUid, uid));
          break;
        } catch (error) {
          this.#options.world.log.warn("failed to unprepare a resource claim, will retry", { claim: name, error });
          onFailure(`Failed to unprepare dynamic resources: ${errorMessage(error)}`);
          await this.#pause();
        }
      }
    }
  }

  /** Loads the claims that were prepared before the kubelet restarted. */
  load(): Promise<void> {
    return this.#records.load();
  }

  /** Returns the UIDs of the pods with prepared claims, including those recorded before a restart. */
  podUids(): readonly string[] {
    return this.#records.all.flatMap(({ pods }) => pods);
  }

  stop(): void {
    this.#isStopped = true;
    for (const finish of this.#pauses) finish();
  }

  /**
   * Checks that the pod may use the claim and that all its drivers are registered, before anything is recorded or
   * prepared.
   */
  async #check(
    pod: Pod,
    name: string,
  ): Promise<{ readonly claim: ResourceClaim; readonly drivers: readonly DraDriver[] }> {
    const { namespace, name: podName, uid } = pod.metadata;
    const claim = await clientForPod(this.#options.client, uid).get(resourceReferences.resourceClaims, {
      name,
      namespace,
    });
    if (!claim.status?.allocation || !isReservedFor(claim, pod)) {
      throw new Error(`pod ${podName} (${uid}) is not allowed to use ResourceClaim ${name} (${claim.metadata.uid})`);
    }
    const names = new Set(claim.status.allocation.devices?.results?.map(({ driver }) => driver));
    const drivers: DraDriver[] = [];
    for (const each of names) drivers.push(await this.#driver(each));
    return { claim, drivers };
  }

  async #driver(name: string): Promise<DraDriver> {
    const driver = await this.#options.drivers.find(name);
    if (!driver) throw new Error(`DRA driver ${name} is not registered`);
    return driver;
  }

  async #prepareClaim(pod: Pod, { metadata }: ResourceClaim, drivers: readonly DraDriver[]): Promise<void> {
    const { name = "", namespace = "", uid = "" } = metadata;
    const known = this.#records.get(uid);
    const pods = [...new Set([...(known?.pods ?? []), pod.metadata.uid])];
    const prepared = Object.fromEntries(
      drivers.map((driver) => [driver.name, getKey(known?.drivers, driver.name) ?? null]),
    );
    let record: ResourceClaimCheckpoint = { namespace, name, uid, pods, drivers: prepared };
    await this.#records.save(record);
    for (const driver of drivers) {
      if (record.drivers[driver.name]) continue;
      const { endpoint, methods } = driver;
      const answer = await this.#options.call(endpoint, methods.prepare, { claims: [{ namespace, name, uid }] });
      const own = answer.claims.find((each) => each.uid === uid);
      if (!own) throw new Error(`NodePrepareResources skipped ResourceClaim ${name}`);
      const { error = "", devices = [] } = own.outcome ?? {};
      if (error) throw new Error(`NodePrepareResources failed for ResourceClaim ${name}: ${error}`);
      record = { ...record, drivers: { ...record.drivers, [driver.name]: devices } };
      await this.#records.save(record);
    }
  }

  async #releaseClaim(podUid: string, uid: string): Promise<void> {
    const record = this.#records.get(uid);
    if (!record?.pods.includes(podUid)) return;
    const pods = record.pods.filter((each) => each !== podUid);
    if (pods.length > 0) return this.#records.save({ ...record, pods });
    const { namespace, name } = record;
    // Even a failed call may have released the devices, so the next pod must prepare them again.
    this.#records.forgetDevices(record);
    for (const driverName of Object.keys(record.drivers)) {
      const { endpoint, methods } = await this.#driver(driverName);
      const answer = await this.#options.call(endpoint, methods.unprepare, { claims: [{ namespace, name, uid }] });
      const own = answer.claims.find((each) => each.uid === uid);
      if (!own) throw new Error(`NodeUnprepareResources skipped ResourceClaim ${name}`);
      const error = own.outcome?.error;
      if (error) throw new Error(`NodeUnprepareResources failed for ResourceClaim ${name}: ${error}`);
    }
    await this.#records.remove(uid);
  }

  /** Waits for the retry delay, or until the kubelet stops. */
  #pause(): Promise<void> {
    return new Promise((resolve) => {
      const finish = () => {
        cancel();
        this.#pauses.delete(finish);
        resolve();
      };
      const cancel = this.#options.world.clock.after(releaseRetryMs, finish);
      this.#pauses.add(finish);
    });
  }
}

/**
 * Returns the claims that a container uses, directly or through extended resources. An undefined `request` means the
 * whole claim.
 */
function requestsOf(pod: Pod, container: Container) {
  const { resourceClaimName: claimName, requestMappings = [] } = pod.status?.extendedResourceClaimStatus ?? {};
  const named = (container.resources?.claims ?? []).map(({ name, request }) => {
    const claim = pod.spec?.resourceClaims?.find((each) => each.name === name);
    return { claimName: claim && resourceClaimName(pod, claim), request };
  });
  const own = requestMappings.filter(({ containerName }) => containerName === container.name);
  return [...named, ...own.map(({ requestName: request }) => ({ claimName, request }))];
}

/**
 * A device without request names serves every request of the claim. In `request/alternative`, only the request is
 * compared.
 */
function isFor({ requestNames }: PreparedDevice, request: string | undefined): boolean {
  if (!request || requestNames.length === 0) return true;
  return requestNames.some((each) => each.split("/", 1)[0] === request);
}
