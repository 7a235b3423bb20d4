/** Computes a container's volume mounts as host paths, with each subPath resolved. */
import { join, resolve } from "node:path/posix";
import type { Container, Pod, Volume, VolumeMount } from "#api/types/core.v1.ts";
import { errorMessage } from "#lib/base/index.ts";
import type { ImageMount, Mount, RuntimeVersion } from "#node/runtime/index.ts";
import { ContainerConfigError } from "../containers/container-config-error.ts";
import { type ImageVolumeMount, isRecursiveReadOnly } from "../containers/container-mounts.ts";
import type { EnvironmentVariable } from "../containers/environment.ts";
import { VariableExpander, findVariableReferences } from "../containers/expansion.ts";
import type { KubeletHost } from "../host.ts";
import { specOf } from "../pod/pod-spec.ts";
import type { PodStorage } from "../storage/pod-storage.ts";
import type { ResolvedPath } from "../storage/storage-host.ts";
import { isContentVolume } from "./volume-content.ts";
import { VolumeError } from "./volume-error.ts";

export interface MountsInput {
  readonly host: KubeletHost;
  readonly pod: Pod;
  readonly container: Container;
  readonly env: readonly EnvironmentVariable[];
  readonly features: RuntimeVersion;
  readonly storage: PodStorage;
  readonly sourceOf: (volume: Volume) => Promise<ResolvedPath>;
}

/** Limited because the kubelet and the runtime compare each mount with all others. */
const mountsMax = 1_000;

export async function containerMountsOf(input: MountsInput): Promise<Mount[]> {
  const { host, pod, container, env, features, storage, sourceOf } = input;
  const paths = (container.volumeMounts ?? []).map(containerPathOf);
  if (paths.length > mountsMax) {
    throw new ContainerConfigError(`container "${container.name}" has more than ${mountsMax} volume mounts`);
  }
  const mounts: Mount[] = [];
  for (const mount of container.volumeMounts ?? []) {
    const volume = specOf(pod).volumes?.find(({ name }) => name === mount.name);
    if (!volume)
      throw new ContainerConfigError(`cannot find volume "${mount.name}" to mount into container "${container.name}"`);
    if (volume.image) continue;
    const root = await sourceOf(volume);
    const ready = storage.get(pod, volume.name);
    if (ready) await checkUsable(host, volume, root.path);
    const propagation = propagationOf(mount.mountPropagation);
    // Without systemd, a host's mounts are private, and propagate in neither direction.
    if (propagation !== "private") await host.storage.shareMounts(root.path);
    const isReadOnly = ready?.readOnly === true || volume.persistentVolumeClaim?.readOnly === true;
    const subPath = subPathOf(mount, env);
    if (isContentVolume(volume)) {
      // Create nested mount points now, because the runtime cannot create them in a read-only volume.
      for (const path of nestedPaths(paths, mount)) await resolveSubPath(host, root, join(subPath, path));
    }
    mounts.push({
      hostPath: subPath ? await resolveSubPath(host, root, subPath) : root.path,
      // Pinning a mount would keep it from propagating to the host.
      ...(subPath || (root.isResolved && propagation !== "bidirectional") ? { isResolved: true } : {}),
      ...(volume.emptyDir || isContentVolume(volume) || ready?.isInDataDirectory ? { isInDataDirectory: true } : {}),
      ...(ready?.appliesFsGroup && !ready.isInDataDirectory && !isReadOnly ? { isManaged: true } : {}),
      containerPath: containerPathOf(mount),
      readOnly: mount.readOnly === true || isReadOnly || isContentVolume(volume),
      ...(isRecursiveReadOnly(mount, features) ? { isRecursiveReadOnly: true } : {}),
      propagation,
    });
  }
  return mounts;
}

/**
 * The kubelet and the runtime are about to access the volume, and must not block on a server that is down.
 *
 * @throws VolumeError if the volume hangs or returns errors
 */
async function checkUsable(host: KubeletHost, { name }: Volume, path: string): Promise<void> {
  const reason = await host.storage.findBrokenMounts([path]).then(([broken]) => broken?.message, errorMessage);
  if (reason !== undefined) throw new VolumeError(name, reason);
}

export function imageMountOf({ mount, source }: ImageVolumeMount, env: readonly EnvironmentVariable[]): ImageMount {
  const subPath = subPathOf(mount, env);
  checkSubPath(subPath);
  return { image: source.reference!, subPath, containerPath: containerPathOf(mount) };
}

const containerPathOf = ({ mountPath }: VolumeMount): string => resolve("/", mountPath);

/** Returns the container's other mounts below `outer`, as paths relative to `outer`. */
function nestedPaths(paths: readonly string[], outer: VolumeMount): readonly string[] {
  const prefix = `${containerPathOf(outer)}/`;
  return paths.flatMap((path) => (path.startsWith(prefix) ? [path.slice(prefix.length)] : []));
}

function subPathOf({ subPath = "", subPathExpr }: VolumeMount, env: readonly EnvironmentVariable[]): string {
  if (!subPathExpr) return subPath;
  const values = new Map(env.map(({ name, value }) => [name, value]));
  const missing = findVariableReferences(subPathExpr).find((name) => !values.get(name));
  if (missing !== undefined) throw new ContainerConfigError(`missing value for ${JSON.stringify(missing)}`);
  return new VariableExpander().expand(subPathExpr, (name) => values.get(name));
}

function checkSubPath(subPath: string): void {
  if (subPath.startsWith("/"))
    throw new ContainerConfigError(`error SubPath \`${subPath}\` must not be an absolute path`);
  if (subPath.split("/").includes(".."))
    throw new ContainerConfigError(`unable to provision SubPath \`${subPath}\`: must not contain '..'`);
}

async function resolveSubPath(host: KubeletHost, root: ResolvedPath, subPath: string): Promise<string> {
  checkSubPath(subPath);
  try {
    return await host.resolveBelow(root.path, subPath, root.isResolved);
  } catch (error) {
    throw new ContainerConfigError(`failed to prepare subPath for volumeMount: ${errorMessage(error)}`, {
      cause: error,
    });
  }
}

const propagationOf = (text: string | undefined): Mount["propagation"] =>
  text === "Bidirectional" ? "bidirectional" : text === "HostToContainer" ? "hostToContainer" : "private";
