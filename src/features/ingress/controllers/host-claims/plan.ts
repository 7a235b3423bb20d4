/**
 * Plans which HostClaims to create and delete. A claim is kept for a day after the last object stops using its host, so
 * that an Ingress that is deleted and recreated keeps the host. Pure.
 */
import { type Draft, fnv1a32, formatTime, type KubeObject } from "#api/index.ts";
import { PerClientCounter } from "#lib/base/index.ts";
import { automaticClaimLabel, type HostClaim, hostsPerNamespaceMax } from "../../api/kinds/host-claim.ts";
import { type HostOwner, isAutoCreatedClaim, type RoutingPlan } from "../../api/routing/index.ts";

export const hostClaimUnusedMsMax = 24 * 3_600_000;
/** A tenant that keeps switching to new hosts retains only its most recent unused claims. */
const unusedOfNamespaceMax = 100;
const nameLengthMax = 253;

export interface HostClaimInput extends Pick<RoutingPlan, "owners" | "uses"> {
  readonly claims: readonly HostClaim[];
  readonly namespaceOf: (name: string) => KubeObject | undefined;
  readonly nowMs: number;
}

export interface HostClaimChanges {
  readonly create: readonly Draft<HostClaim>[];
  /** Claims whose status changed. */
  readonly update: readonly HostClaim[];
  readonly remove: readonly HostClaim[];
  /** Time until the next claim expires, or Infinity if all are in use. */
  readonly nextEndMs: number;
}

export function planHostClaims({ owners, uses, claims, namespaceOf, nowMs }: HostClaimInput): HostClaimChanges {
  const used = new Set(uses.flatMap(({ host, namespace }) => (owners.rivalOf(host, namespace) ? [] : [host])));
  const names = new Set(claims.map(({ metadata }) => metadata.name));
  const automatic = claims.filter(isAutoCreatedClaim);
  const counts = new PerClientCounter();
  for (const { spec } of automatic) counts.take(spec.namespace, Infinity);
  const create = [...owners.list()].flatMap((owner) => {
    const namespace = namespaceOf(owner.namespace);
    const isLiving = namespace !== undefined && namespace.metadata.deletionTimestamp === undefined;
    const isDue = owner.claim === undefined && isLiving && counts.take(owner.namespace, hostsPerNamespaceMax);
    return isDue ? [claimOf(owner, namespace, names)] : [];
  });
  const unusedSinceTime = ({ spec, status }: HostClaim) =>
    used.has(spec.host) ? undefined : (status?.unusedSinceTime ?? formatTime(nowMs));
  const leftMs = (claim: HostClaim): number => Date.parse(unusedSinceTime(claim)!) + hostClaimUnusedMsMax - nowMs;
  const unused = automatic
    .filter((claim) => unusedSinceTime(claim) !== undefined)
    .toSorted((a, b) => leftMs(b) - leftMs(a));
  const isReplaced = (claim: HostClaim): boolean => owners.ownerOf(claim.spec.host)?.claim !== claim;
  const remove = new Set([
    ...automatic.filter(isReplaced),
    ...[...Map.groupBy(unused, ({ spec }) => spec.namespace).values()].flatMap((ofNamespace) =>
      ofNamespace.filter((claim, index) => index >= unusedOfNamespaceMax || !(leftMs(claim) > 0)),
    ),
  ]);
  const update = automatic
    .filter((claim) => !remove.has(claim) && claim.status?.unusedSinceTime !== unusedSinceTime(claim))
    .map((claim): HostClaim => ({
      ...claim,
      status: used.has(claim.spec.host) ? {} : { unusedSinceTime: unusedSinceTime(claim)! },
    }));
  const nextEndMs = unused.reduce(
    (least, claim) => (remove.has(claim) ? least : Math.min(least, leftMs(claim))),
    Infinity,
  );
  return { create, update, remove: [...remove], nextEndMs };
}

/** Builds a claim that is garbage collected with its namespace, and adds its name to `taken`. */
function claimOf(
  { host, namespace }: HostOwner,
  { metadata: { uid = "" } }: KubeObject,
  taken: Set<string>,
): Draft<HostClaim> {
  const plain = host.replace("*", "wildcard");
  let name = plain;
  for (let attempt = 0; taken.has(name) || name.length > nameLengthMax; attempt++) {
    name = `${fnv1a32(`${attempt} ${host}`).toString(16)}.${plain.slice(0, 200).replace(/[-.]+$/, "")}`;
  }
  taken.add(name);
  const ownerReferences = [{ apiVersion: "v1", kind: "Namespace", name: namespace, uid }];
  return { metadata: { name, labels: { [automaticClaimLabel]: "true" }, ownerReferences }, spec: { host, namespace } };
}
