/**
 * The IPAddress objects of Services. Creating one reserves the address, so no other allocator is needed. They are
 * written and deleted in the same transaction as their Service.
 */
import { conflict, type Draft, groupVersion, type KubeObject, kinds, formatTime } from "#api/index.ts";
import type { IPAddress } from "#api/types/networking.v1.ts";
import type { Service } from "#api/types/core.v1.ts";
import { ipFamilyOf, type World } from "#lib/base/index.ts";
import type { CachedObjects } from "../../cache/cached-objects.ts";
import { objectKey, resourcePrefix } from "../keys.ts";
import { encodeStoredObject } from "../stored.ts";
import type { LifecycleRules } from "./rules.ts";

const { ipAddresses } = kinds;
const managedByLabel = "ipaddress.kubernetes.io/managed-by";
const familyLabel = "ipaddress.kubernetes.io/ip-family";
const managedBy = "ipallocator.k8s.io";

/** Key prefix of all IPAddresses, followed by the address. */
export const ipAddressKeyPrefix = resourcePrefix(ipAddresses);
export const ipAddressKey = (address: string): string =>
  objectKey(ipAddressKeyPrefix, { namespace: "", name: address });

export function newIpAddressObject(
  service: KubeObject,
  address: string,
  { clock, random }: Pick<World, "clock" | "random">,
): Uint8Array {
  const { namespace = "", name = "" } = service.metadata;
  const object: Draft<IPAddress> = {
    apiVersion: groupVersion(ipAddresses),
    kind: ipAddresses.kind,
    metadata: {
      name: address,
      uid: random.uuid(),
      creationTimestamp: formatTime(clock.now()),
      labels: { [familyLabel]: ipFamilyOf(address), [managedByLabel]: managedBy },
    },
    spec: { parentRef: { resource: "services", namespace, name } },
  };
  return encodeStoredObject(object);
}

/** An address that a Service uses cannot be deleted. */
export function ipAddressLifecycle(services: Pick<CachedObjects, "get">): LifecycleRules {
  const isUsed = (object: KubeObject): boolean => {
    const { metadata, spec } = object as Draft<IPAddress>;
    const { resource, namespace = "", name = "" } = spec?.parentRef ?? {};
    if (metadata.labels?.[managedByLabel] !== managedBy || resource !== "services") return false;
    const service = services.get({ group: "", resource }, { namespace, name }) as Draft<Service> | undefined;
    return service?.spec?.clusterIPs?.includes(metadata.name!) === true;
  };
  return {
    group: ipAddresses.group,
    plural: ipAddresses.plural,
    isHeld: isUsed,
    beforeDelete(object) {
      if (!isUsed(object)) return;
      const { namespace, name } = (object as Draft<IPAddress>).spec!.parentRef!;
      const why = `the Service ${namespace}/${name} uses the address`;
      throw conflict({ group: ipAddresses.group, resource: ipAddresses.plural }, object.metadata.name!, why);
    },
  };
}
