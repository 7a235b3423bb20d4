/** Judges Kubernetes' own kinds. Pure. */
import {
  decodeParsedObject,
  dropGatedFields,
  groupVersion,
  hostMountsOf,
  localVolumeDriver,
  mirrorAnnotation,
  nodePredicateFromPod,
  podSpecOf,
  resources,
  serverLabel,
  validateForCreate,
} from "#api/index.ts";
import { thirdPartyKeys } from "#api/kubun/index.ts";
import type { Node, PersistentVolume, PodSpec, Service } from "#api/types/core.v1.ts";
import { cloneJson } from "#lib/base/index.ts";
import { type Finding, finding } from "./causes.ts";
import { annotationNamesOf, flatten, groupOf, type OldObject } from "./objects.ts";

/** Includes groups that Kubernetes has removed. */
export const isBuiltInGroup = (group: string): boolean =>
  group === "extensions" || resources.some((each) => each.group === group);

/** The check reads only the metadata of these kinds: Secrets are confidential, and the others are large or numerous. */
export const metadataOnlyKinds = ["Secret", "CustomResourceDefinition", "ControllerRevision", "Lease"];

/** Runs the API server's decoding, defaults and validation on a copy. Throws if a field has the wrong type. */
export function* validate(given: OldObject): Iterable<Finding> {
  const versions = resources.filter(({ kind }) => kind === given.kind);
  const resource = versions.find((each) => groupVersion(each) === given.apiVersion);
  const isProtection = /^Ingress$|Policy/.test(given.kind);
  if (resource === undefined) {
    const [other] = versions;
    return yield other
      ? finding("ApiVersion", groupVersion(other), { isProtection })
      : finding("Unsupported", given.apiVersion, { isProtection });
  }
  if (metadataOnlyKinds.includes(given.kind)) return;

  const { object, problems } = decodeParsedObject(cloneJson(given), resource.type);
  object.metadata.name ??= `${object.metadata.generateName}x`;
  for (const dropped of dropGatedFields(resource, object, undefined)) yield finding("Unsupported", dropped);
  resource.defaults?.(object);
  resource.prepareForCreate?.(object, { nowMs: 0, username: "", groups: [] });
  // Omits the values, because a variable may hold a password.
  const errors = validateForCreate(resource, object).map(({ field, detail, type }) => `${field}: ${detail || type}`);
  for (const error of [...problems, ...errors]) yield finding("Invalid", error, { isProtection });
}

/** The labels of new nodes, apart from their names. */
const newNodes = ["amd64", "arm64"].flatMap((arch) =>
  [{}, { [serverLabel]: "" }].map((role) => {
    const platform = ["", "beta."].flatMap((prefix) => [
      [`${prefix}kubernetes.io/os`, "linux"],
      [`${prefix}kubernetes.io/arch`, arch],
    ]);
    return { metadata: { name: "", labels: { ...Object.fromEntries(platform), ...role } } };
  }),
);

const internalPath = /\/(k3s|rancher|containerd|crio)(\/|$)|^\/etc\/kubernetes|\/(docker|containerd)\.sock$/;
const legacyVolume =
  /(?:^|\bvolumes\.)(iscsi|fc|rbd|cephfs|glusterfs|flexVolume|gitRepo|cinder|awsElasticBlockStore|gcePersistentDisk|azureDisk|azureFile|vsphereVolume|portworxVolume)\./;

export function* judgePodSpec(object: OldObject): Iterable<Finding> {
  const spec: PodSpec | undefined = isBuiltInGroup(groupOf(object)) ? podSpecOf(object) : undefined;
  if (spec === undefined) return;
  const lines = flatten(spec);
  if (mirrorAnnotation in (object.metadata.annotations ?? {})) yield finding("StaticPod");
  // The scheduler has set the nodeName of a live pod.
  if (spec.nodeName && object.kind !== "Pod") yield finding("NodeSelector", `nodeName=${spec.nodeName}`);
  const fits = nodePredicateFromPod({ metadata: {}, spec });
  if (fits && !newNodes.some(fits)) {
    const labels = lines.flatMap(
      (line) => /^(?:nodeSelector\.|affinity\.nodeAffinity\.req.*\.key=)(.*)/.exec(line)?.[1] ?? [],
    );
    yield finding("NodeSelector", [...new Set(labels)].join(", "));
  }
  if (spec.runtimeClassName) yield finding("RuntimeClass", spec.runtimeClassName);
  if (lines.some((line) => /^[\w.]*seLinuxOptions\./.test(line)))
    yield finding("Unsupported", "seLinuxOptions", { isProtection: true });

  for (const { hostPath, csi } of spec.volumes ?? []) {
    if (hostPath && internalPath.test(hostPath.path)) yield finding("HostInternals", hostPath.path);
    if (csi) yield finding("StorageDriver", csi.driver);
  }
  for (const { path } of hostMountsOf(spec)) if (!internalPath.test(path)) yield finding("HostData", path);
  yield* judgeVolumeTypes(lines);
  const needed = annotationsOfPods(object).filter((name) =>
    thirdPartyKeys.needsPlugin.some((each) => each.annotation === name),
  );
  for (const name of needed) yield finding("Operator", `a CNI plugin for ${name}`);
}

const annotationsOfPods = (object: OldObject) =>
  flatten(object).flatMap((line) => /\bmetadata\.annotations\.([^=]+)=/.exec(line)?.[1] ?? []);

const judgeVolumeTypes = (lines: readonly string[]): readonly Finding[] =>
  lines.flatMap((line) => legacyVolume.exec(line)?.[1] ?? []).map((type) => finding("Unsupported", `${type} volumes`));

export function* judgeVolume({ spec = {} }: PersistentVolume): Iterable<Finding> {
  const path = (spec.hostPath ?? spec.local)?.path;
  if (path !== undefined) yield finding("HostData", path);
  if (spec.csi) yield* judgeProvisioner(spec.csi.driver, spec.csi.driver);
  yield* judgeVolumeTypes(flatten(spec));
}

export function judgeProvisioner(name: string, provisioner: string | undefined): readonly Finding[] {
  if ([localVolumeDriver, "kubernetes.io/no-provisioner"].includes(provisioner ?? "")) return [];
  const isLocalPath = provisioner ? /local-path/.test(provisioner) : name === "local-path";
  return [finding(isLocalPath ? "LocalClass" : "StorageDriver", name)];
}

/** Annotations with which Services address load balancers. */
const balancerAnnotation = /^(metallb\.|kube-vip\.io|svccontroller\.|(\w+\.)?cilium\.io\/|io\.cilium|purelb\.io)/;

export function* judgeService(service: Service): Iterable<Finding> {
  const { metadata, spec = {} } = service;
  if (spec.externalIPs?.length) yield finding("ExternalIps", spec.externalIPs.join(", "));
  if (spec.loadBalancerClass) yield finding("LoadBalancerClass", spec.loadBalancerClass);
  if (spec.loadBalancerIP) yield finding("FixedAddress", spec.loadBalancerIP);
  yield* judgeServiceLbLabels(service);

  const { fixedAddress, addressPool, sharedAddress, sharedAddressNamespaces } = thirdPartyKeys;
  const honored: readonly string[] = [...addressPool, ...sharedAddress, sharedAddressNamespaces];
  for (const name of annotationNamesOf(service, balancerAnnotation)) {
    if (fixedAddress.some((each) => each === name)) yield finding("FixedAddress", metadata.annotations![name]);
    else if (!honored.includes(name) && !name.endsWith("/ip-allocated-from-pool"))
      yield finding("UnknownAnnotation", name);
  }
}

/** These labels confine k3s's ServiceLB to some of the nodes. */
const judgeServiceLbLabels = ({ metadata }: Service | Node): readonly Finding[] =>
  Object.keys(metadata.labels ?? {})
    .filter((name) => /^svccontroller\.\w+\.cattle\.io\/(enablelb|lbpool)$/.test(name))
    .map((name) => finding("AddressPlacement", name));

export function* judgeNode(node: Node): Iterable<Finding> {
  const labels = Object.keys(node.metadata.labels ?? {}).filter((name) => !/kubernetes\.io\/|\bk3s\./.test(name));
  const taints = (node.spec?.taints ?? []).map(({ key }) => key);
  yield finding("Node", [...labels, ...taints].join(", ") || undefined);
  yield* judgeServiceLbLabels(node);
}
