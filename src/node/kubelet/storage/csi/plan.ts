/** Computes the CSI call parameters for a pod's volume, and its paths on the node. */
import { needsAttachment } from "#api/index.ts";
import type { PersistentVolumeAccessMode, Pod, SecretReference } from "#api/types/core.v1.ts";
import type { CSIDriver } from "#api/types/storage.v1.ts";
import { specOf } from "../../pod/pod-spec.ts";
import type { VolumeRequest } from "../volume-plugin.ts";
import { accessModes, nodeCapabilities, type VolumeCapability } from "./node-api.ts";

export interface CsiPlanInput extends Omit<VolumeRequest, "signal"> {
  /** Undefined if the driver has no CSIDriver object. */
  readonly object: CSIDriver | undefined;
  /** Values from `nodeCapabilities`. */
  readonly capabilities: ReadonlySet<number>;
  /** The kubelet root that drivers expect, usually `/var/lib/kubelet`. */
  readonly root: string;
  /** The `csiDigest` of `digestInputOf`. */
  readonly digest: string;
}

export interface CsiPlan {
  readonly driver: string;
  readonly volumeHandle: string;
  /** Name of the PersistentVolume, or of the inline volume. */
  readonly name: string;
  readonly needsAttachment: boolean;
  /** Empty if the volume is not staged. */
  readonly stagingPath: string;
  readonly targetPath: string;
  readonly capability: VolumeCapability;
  readonly readOnly: boolean;
  readonly appliesFsGroup: boolean;
  readonly attributes: Readonly<Record<string, string>>;
  /** Added to the attributes when the volume is published. */
  readonly podInfo: Readonly<Record<string, string>>;
  readonly stageSecret: SecretReference | undefined;
  readonly publishSecret: SecretReference | undefined;
}

/** Returns the text whose digest appears in an inline volume's handle, or in a persistent volume's staging path. */
export const digestInputOf = ({ pod, volume, persistent }: VolumeRequest): string =>
  persistent?.spec?.csi?.volumeHandle ?? `${pod.metadata.uid}${volume.name}`;

export const csiDirectoryOf = (root: string, podUid: string): string =>
  `${root}/pods/${podUid}/volumes/kubernetes.io~csi`;

/**
 * Uses upstream's paths, because drivers and backup tools rely on them. Throws if the driver does not support the
 * volume's lifecycle mode.
 */
export function planCsiVolume(input: CsiPlanInput): CsiPlan {
  const { pod, volume, persistent, object, capabilities, root, digest } = input;
  const spec = persistent?.spec;
  const source = spec?.csi ?? volume.csi!;
  checkLifecycle(source.driver, persistent ? "Persistent" : "Ephemeral", object);
  const name = persistent?.metadata.name ?? volume.name;
  const isBlock = spec?.volumeMode === "Block";
  const plugins = `${root}/plugins/kubernetes.io/csi`;
  const stagingPath = isBlock
    ? `${plugins}/volumeDevices/staging/${name}`
    : `${plugins}/${source.driver}/${digest}/globalmount`;
  const secretName = volume.csi?.nodePublishSecretRef?.name;
  return {
    driver: source.driver,
    volumeHandle: spec?.csi?.volumeHandle ?? `csi-${digest}`,
    name,
    needsAttachment: persistent !== undefined && needsAttachment(source.driver, object),
    stagingPath: persistent && capabilities.has(nodeCapabilities.stage) ? stagingPath : "",
    targetPath: isBlock
      ? `${plugins}/volumeDevices/publish/${name}/${pod.metadata.uid}`
      : `${csiDirectoryOf(root, pod.metadata.uid)}/${name}/mount`,
    capability: capabilityOf(input),
    readOnly: input.readOnly || source.readOnly === true,
    appliesFsGroup: !isBlock && appliesFsGroup(input),
    attributes: source.volumeAttributes ?? {},
    podInfo: object?.spec.podInfoOnMount ? podInfoOf(pod, persistent === undefined) : {},
    stageSecret: spec?.csi?.nodeStageSecretRef,
    publishSecret: secretName
      ? { namespace: pod.metadata.namespace, name: secretName }
      : spec?.csi?.nodePublishSecretRef,
  };
}

/** Pods control the attributes of inline volumes, so a driver must opt in to inline volumes. */
function checkLifecycle(driver: string, mode: "Persistent" | "Ephemeral", object: CSIDriver | undefined): void {
  const modes = object?.spec.volumeLifecycleModes ?? ["Persistent"];
  if (modes.includes(mode)) return;
  const why = object ? `only supports ${JSON.stringify(modes)}` : "no CSIDriver object";
  throw new Error(`volume mode "${mode}" not supported by driver ${driver} (${why})`);
}

function capabilityOf({ pod, volume, persistent, capabilities }: CsiPlanInput): VolumeCapability {
  const {
    accessModes: [mode = "ReadWriteOnce"] = [],
    volumeMode,
    mountOptions,
    csi = volume.csi!,
  } = persistent?.spec ?? {};
  const accessMode = { mode: accessModeOf(mode, capabilities.has(nodeCapabilities.singleNodeMultiWriter)) };
  if (volumeMode === "Block") return { block: {}, accessMode };
  const group = capabilities.has(nodeCapabilities.mountGroup) ? specOf(pod).securityContext?.fsGroup : undefined;
  return { mount: { fsType: csi.fsType, mountFlags: mountOptions, volumeMountGroup: group?.toString() }, accessMode };
}

function accessModeOf(mode: PersistentVolumeAccessMode, countsWriters: boolean): number {
  if (mode === "ReadOnlyMany") return accessModes.multiNodeReaderOnly;
  if (mode === "ReadWriteMany") return accessModes.multiNodeMultiWriter;
  if (!countsWriters) return accessModes.singleNodeWriter;
  return mode === "ReadWriteOncePod" ? accessModes.singleNodeSingleWriter : accessModes.singleNodeMultiWriter;
}

/**
 * Returns whether the kubelet applies `fsGroup`, according to `fsGroupPolicy` (KEP-1682). If the driver accepts the
 * group as a mount option, the driver applies the group instead (KEP-2317).
 */
function appliesFsGroup({ volume, persistent, object, capabilities }: CsiPlanInput): boolean {
  const policy = object?.spec.fsGroupPolicy;
  if (policy === "None" || capabilities.has(nodeCapabilities.mountGroup)) return false;
  if (policy === "File") return true;
  const { csi = volume.csi!, accessModes: modes = ["ReadWriteOnce"] } = persistent?.spec ?? {};
  return Boolean(csi.fsType) && modes.some((mode) => mode.startsWith("ReadWriteOnce"));
}

const podInfoOf = ({ metadata, spec }: Pod, isInline: boolean): Record<string, string> => ({
  "csi.storage.k8s.io/pod.name": metadata.name,
  "csi.storage.k8s.io/pod.namespace": metadata.namespace,
  "csi.storage.k8s.io/pod.uid": metadata.uid,
  "csi.storage.k8s.io/serviceAccount.name": spec?.serviceAccountName ?? "",
  "csi.storage.k8s.io/ephemeral": String(isInline),
});
