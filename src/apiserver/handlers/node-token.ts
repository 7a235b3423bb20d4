/**
 * Restricts a kubelet to requesting the ServiceAccount tokens that pods on its node use.
 *
 * @see k8s.io/kubernetes/plugin/pkg/admission/noderestriction
 */
import { forbidden } from "#api/index.ts";
import type { PersistentVolume, PersistentVolumeClaim, Pod, Volume } from "#api/types/core.v1.ts";
import type { CSIDriver } from "#api/types/storage.v1.ts";
import { nodeNameOf } from "../authz/node-authorizer.ts";
import type { ResourceRequest } from "./request.ts";

const csiDrivers = { group: "storage.k8s.io", resource: "csidrivers" };

/** `pod` is the pod that the token is bound to. Rejects with Forbidden. */
export async function checkNodeToken(
  request: ResourceRequest,
  pod: Pod | undefined,
  audiences: readonly string[],
): Promise<void> {
  const node = nodeNameOf(request.context.user);
  if (node === undefined) return;
  const { name, namespace } = request.info;
  const refusal = (why: string) => forbidden({ group: "", resource: "serviceaccounts" }, name, why);
  if (pod === undefined) throw refusal("node requested token not bound to a pod");
  if (pod.spec?.nodeName !== node) throw refusal("node requested token bound to a pod scheduled on a different node");
  if (audiences.length > 1) throw refusal("node may only request 0 or 1 audiences");
  const [audience = ""] = audiences;
  if (audiencesOf(pod).has(audience) || audiencesOfDrivers(request, pod).has(audience)) return;
  const verb = "request-serviceaccounts-token-audience";
  const attributes = { type: "resource", verb, group: "", resource: audience, namespace, name } as const;
  if ((await request.parts.authorizer.authorize(request.context.user, attributes)).allowed) return;
  const user = request.context.user.username;
  throw refusal(
    `audience ${JSON.stringify(audience)} not found in pod spec volume, ${user} is not authorized to request tokens for this audience`,
  );
}

/** Returns the audiences of projected volumes. The empty string means the API server's audience. */
function audiencesOf({ spec }: Pod): ReadonlySet<string> {
  const sources = (spec?.volumes ?? []).flatMap(({ projected }) => projected?.sources ?? []);
  return new Set(sources.flatMap(({ serviceAccountToken: token }) => (token ? [token.audience ?? ""] : [])));
}

/** Returns the audiences of the tokens that the CSI drivers of the pod's own volumes request. */
function audiencesOfDrivers(request: ResourceRequest, pod: Pod): ReadonlySet<string> {
  const names = (pod.spec?.volumes ?? []).flatMap((volume) => driverOf(request, pod, volume) ?? []);
  const drivers = names.map(
    (name) => request.parts.objects.get(csiDrivers, { namespace: "", name }) as CSIDriver | undefined,
  );
  return new Set(drivers.flatMap((driver) => driver?.spec.tokenRequests ?? []).map(({ audience }) => audience));
}

function driverOf({ parts }: ResourceRequest, { metadata }: Pod, volume: Volume): string | undefined {
  if (volume.csi) return volume.csi.driver;
  const find = <T>(resource: string, namespace: string, name: string | undefined) =>
    name ? (parts.objects.get({ group: "", resource }, { namespace, name }) as T | undefined) : undefined;
  const claimName = volume.ephemeral ? `${metadata.name}-${volume.name}` : volume.persistentVolumeClaim?.claimName;
  const claim = find<PersistentVolumeClaim>("persistentvolumeclaims", metadata.namespace, claimName);
  return find<PersistentVolume>("persistentvolumes", "", claim?.spec?.volumeName)?.spec?.csi?.driver;
}
