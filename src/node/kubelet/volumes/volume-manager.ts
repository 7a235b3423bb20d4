/**
 * Manages pod volumes: sets them up before containers start, keeps them current, and removes them with the pod.
 *
 * @see k8s.io/kubernetes/pkg/kubelet/volumemanager
 * @see k8s.io/kubernetes/pkg/volume/emptydir
 */
import { basename, dirname } from "node:path/posix";
import type { Client } from "#api/client/index.ts";
import { containerOptionsOf, hostMountsOf, hostPathOfVolume, isEmptyDirOnDisk } from "#api/index.ts";
import type { Container, EmptyDirVolumeSource, Pod, Volume } from "#api/types/core.v1.ts";
import { untilAborted, type World } from "#lib/base/index.ts";
import type { DeviceMapping, Mount, RuntimeVersion } from "#node/runtime/index.ts";
import type { DownwardApiInput } from "../containers/downward-api.ts";
import type { EnvironmentVariable } from "../containers/environment.ts";
import type { KubeletHost } from "../host.ts";
import { hugePageBytesOf } from "../node/huge-pages.ts";
import { isStaticPod, specOf, parseQuantityValue, usedVolumesOf } from "../pod/pod-spec.ts";
import type { PodWorkerMetrics } from "../stats/pod-worker-metrics.ts";
import type { VolumePathGuard } from "../storage/identity/path-guard.ts";
import { isPluginVolume, type PodStorage } from "../storage/pod-storage.ts";
import type { CertificateSources } from "./certificate-sources.ts";
import { podCgroupOf } from "../resize/sizes.ts";
import type { ConfigMapSecretCache } from "./configmaps-and-secrets.ts";
import { volumePathOf } from "../layout/volume-paths.ts";
import { type VolumeDirectory, volumeDirectoriesOf } from "./directory-mounts.ts";
import { containerMountsOf } from "./mounts.ts";
import { ServiceAccountTokens } from "./service-account-tokens.ts";
import { isContentVolume, volumeContent } from "./volume-content.ts";
import { VolumeError } from "./volume-error.ts";
import type { VolumeViews } from "./volume-views.ts";

export interface VolumeManager {
  /**
   * Sets up or refreshes all of the pod's volumes, skipping content that is current. Returns the time of the next
   * refresh, since tokens and certificates expire. Rejects with a VolumeError.
   */
  setUp(pod: Pod, input: DownwardApiInput, signal: AbortSignal): Promise<{ readonly refreshAtMs: number | undefined }>;
  /** Makes the next `setUp` replace tokens that another key has signed. Returns whether the pod's files may have one. */
  expireTokens(pod: Pod, keyId: string): boolean;
  /** Unmounts the pod's claim, CSI and NFS volumes. Idempotent. */
  unmountStorage(podUid: string): Promise<void>;
  /** Unmounts and removes all of the pod's volumes. Idempotent. */
  tearDown(podUid: string): Promise<void>;
  emptyDirsOnDisk(pod: Pod): readonly { readonly name: string; readonly path: string }[];
  /** Returns the directories of the ConfigMap, Secret, downward API and projected volumes. */
  contentDirectoriesOf(pod: Pod): readonly string[];
  mountsOf(
    pod: Pod,
    container: Container,
    env: readonly EnvironmentVariable[],
    features: RuntimeVersion,
  ): Promise<readonly Mount[]>;
  /** Returns the annotations by which the kubelet later verifies the container's mounts. Call `mountsOf` first. */
  annotationsOf(pod: Pod, container: Container): Promise<Record<string, string>>;
  /** Returns the container's volumes with `volumeMode: Block`. */
  devicesOf(pod: Pod, container: Container): readonly DeviceMapping[];
  /** Returns the supplemental groups that the pod's PersistentVolumes require. */
  groupsOf(pod: Pod): readonly number[];
  /** Returns the volume's directory on the host. The pod must have a volume with that name. */
  directoryOf(pod: Pod, volumeName: string): string;
}

export interface VolumeManagerOptions {
  readonly world: World;
  readonly client: Client;
  readonly host: KubeletHost;
  readonly metrics: PodWorkerMetrics;
  readonly references: ConfigMapSecretCache;
  readonly certificates: CertificateSources;
  readonly storage: PodStorage;
  readonly paths: VolumePathGuard;
  readonly views: VolumeViews;
  readonly podDirectory: (podUid: string) => string;
  /** Rejects while a pod must not mount one of the host paths, for example during a restore. */
  readonly admitHostPaths?: ((paths: readonly string[], signal: AbortSignal) => Promise<void>) | undefined;
}

/** A static pod has no status when the kubelet starts. */
const mayHaveContainers = (pod: Pod): boolean =>
  isStaticPod(pod) ||
  [...(pod.status?.initContainerStatuses ?? []), ...(pod.status?.containerStatuses ?? [])].some(
    ({ containerID }) => containerID,
  );

export function createVolumeManager(options: VolumeManagerOptions): VolumeManager {
  const { host, references, certificates, storage, views, paths: guard } = options;
  const tokens = new ServiceAccountTokens(options);

  /** The uids of the pods whose host paths have passed `admitHostPaths`. */
  const admitted = new Set<string>();
  /** The names of the hostPath volumes that are set up, by pod UID. */
  const preparedHostPaths = new Map<string, Set<string>>();

  /** Static pods are exempt, because they must start without the API. */
  async function admitOnce(pod: Pod, volume: Volume, paths: readonly string[], signal: AbortSignal): Promise<void> {
    if (admitted.has(pod.metadata.uid) || isStaticPod(pod)) return;
    await options.admitHostPaths?.(paths, signal).catch((error: unknown) => {
      throw new VolumeError(volume.name, error);
    });
  }

  async function admitDirectories(
    pod: Pod,
    directories: readonly VolumeDirectory[],
    signal?: AbortSignal,
  ): Promise<void> {
    for (const [path, volumeName] of new Map(directories.map((each) => [each.path, each.volumeName]))) {
      signal?.throwIfAborted();
      await guard.admit(pod, path).catch((error: unknown) => {
        throw new VolumeError(volumeName, error);
      });
    }
  }

  const directoriesOf = (pod: Pod, { name }: Container) =>
    volumeDirectoriesOf(pod, storage).filter(({ containerName }) => containerName === name);

  const directoryOf = (pod: Pod, volume: Volume): string =>
    volume.hostPath?.path ??
    storage.get(pod, volume.name)?.path ??
    `${options.podDirectory(pod.metadata.uid)}/${volumePathOf(volume)}`;

  async function setUpVolume(pod: Pod, volume: Volume, observed: DownwardApiInput): Promise<void> {
    // Image volumes are mounted by the runtime.
    if (volume.image) return;
    const path = directoryOf(pod, volume);
    // After a kubelet restart, an untyped path is left to the next container start.
    if (volume.hostPath && !volume.hostPath.type && mayHaveContainers(pod)) return;
    if (volume.hostPath) return setUpHostPath(pod, volume);
    if (volume.emptyDir) return setUpEmptyDir(pod, volume.emptyDir, path, observed);
    if (isContentVolume(volume)) {
      const { namespace, uid } = pod.metadata;
      const input = {
        pod,
        references: references.in(namespace),
        input: observed,
        tokens: tokens.of(uid),
        certificates,
      };
      const { files, owner } = volumeContent(volume, input);
      return host.writeVolume(path, files, owner);
    }
    const type = Object.keys(volume).find((key) => key !== "name") ?? "none";
    throw new Error(`volume type ${type} is not supported by this node`);
  }

  /**
   * Runs once per volume. Repeating it would put an empty directory in place of deleted data, or of a socket whose daemon
   * is restarting.
   */
  async function setUpHostPath(pod: Pod, { name, hostPath }: Volume): Promise<void> {
    const prepared = preparedHostPaths.getOrInsert(pod.metadata.uid, new Set());
    if (prepared.has(name)) return;
    const resolved = await guard.resolve(hostPath!.path);
    const type = hostPath!.type || (isDeviceVolume(pod, name) ? "Device" : "");
    await host.prepareHostPath(resolved.path, type, resolved.isResolved);
    prepared.add(name);
  }

  /** Sets the mode and group only on a new volume. After that, the containers control both. */
  async function setUpEmptyDir(
    pod: Pod,
    { medium, sizeLimit }: EmptyDirVolumeSource,
    path: string,
    input: DownwardApiInput,
  ): Promise<void> {
    const isOnDisk = isEmptyDirOnDisk({ medium });
    if (isOnDisk && medium) throw new Error(`unknown storage medium ${JSON.stringify(medium)}`);
    const marker = `${path}.ready`;
    const names = await host.list(dirname(path));
    const isReady = [path, marker].every((each) => names.includes(basename(each)));
    if (!isReady) await host.makeDirectory(path, 0o777);
    const size = medium?.startsWith("HugePages")
      ? { sizeBytes: parseQuantityValue(sizeLimit), pageBytes: hugePageBytesOf(pod, medium) }
      : { sizeBytes: tmpfsBytes(pod, sizeLimit, input) };
    // After a reboot, the marker still exists but the mount does not.
    const isNewMount = !isOnDisk && (await host.mountTmpfs(path, size));
    if (isReady && !isNewMount) return;
    const { fsGroup } = specOf(pod).securityContext ?? {};
    if (fsGroup !== undefined) await host.setGroup(path, fsGroup);
    await host.writeFileInPlace(marker, "", 0o600);
  }

  async function measured<T>(volume: Volume, setUp: () => Promise<T>): Promise<T> {
    const endMount = options.metrics.beginMount(volume);
    try {
      const result = await setUp();
      endMount("success");
      return result;
    } catch (error) {
      endMount("fail-unknown");
      throw new VolumeError(volume.name, error);
    }
  }

  /** Continues after a failure, so that a deleted ConfigMap does not let the pod's token expire. */
  async function writeContent(pod: Pod, input: DownwardApiInput) {
    const failures: unknown[] = [];
    const note = (error: unknown) => void failures.push(error);
    const times = [await tokens.renew(pod).catch(note), await certificates.renew(pod).catch(note)];
    let hasOldTokens = false;
    for (const volume of usedVolumesOf(pod).filter(isContentVolume)) {
      try {
        await measured(volume, () => setUpVolume(pod, volume, input));
      } catch (error) {
        note(error);
        hasOldTokens ||= volume.projected !== undefined;
      }
    }
    if (!hasOldTokens) tokens.markWritten(pod.metadata.uid);
    return { times, failures };
  }

  async function unmountStorage(podUid: string): Promise<void> {
    preparedHostPaths.delete(podUid);
    guard.forget(podUid);
    await storage.tearDown(podUid);
    await views.remove(podUid);
  }

  return {
    async setUp(pod, input, signal) {
      await references.synced(pod.metadata.uid);
      const { times, failures } = await writeContent(pod, input);
      // Setting up one host path can create the parent directories of another host path, so all paths are checked
      // first.
      await untilAborted(admitDirectories(pod, volumeDirectoriesOf(pod, storage), signal), signal);
      for (const volume of usedVolumesOf(pod).filter(({ hostPath }) => hostPath)) {
        const paths = hostMountsOf({ ...specOf(pod), volumes: [volume] }).map(({ path }) => path);
        await admitOnce(pod, volume, paths, signal);
      }
      for (const volume of usedVolumesOf(pod).filter((each) => !isContentVolume(each))) {
        if (isPluginVolume(volume)) times.push(await measured(volume, () => storage.setUp(pod, volume, signal)));
        else await measured(volume, () => setUpVolume(pod, volume, input));
      }
      if (failures.length > 0) throw failures[0];
      const sources = usedVolumesOf(pod).map((volume) => ({
        volume,
        persistent: storage.boundVolume(pod, volume.name),
        path: directoryOf(pod, volume),
        isResolved: storage.get(pod, volume.name)?.isResolved,
      }));
      for (const { volume, persistent } of sources) {
        const path = persistent && hostPathOfVolume(persistent);
        if (path !== undefined) await admitOnce(pod, volume, [path], signal);
      }
      admitted.add(pod.metadata.uid);
      times.push(await views.show(pod, sources));
      const due = times.filter((each) => each !== undefined);
      return { refreshAtMs: due.length > 0 ? Math.min(...due) : undefined };
    },
    expireTokens: (pod, keyId) => tokens.expire(pod, keyId),
    unmountStorage,
    async tearDown(podUid) {
      admitted.delete(podUid);
      tokens.forget(podUid);
      certificates.forget(podUid);
      await unmountStorage(podUid);
      await host.removeTree(`${options.podDirectory(podUid)}/volumes`);
    },
    emptyDirsOnDisk: (pod) =>
      usedVolumesOf(pod)
        .filter(({ emptyDir }) => isEmptyDirOnDisk(emptyDir))
        .map((volume) => ({ name: volume.name, path: directoryOf(pod, volume) })),
    contentDirectoriesOf: (pod) =>
      usedVolumesOf(pod)
        .filter(isContentVolume)
        .map((volume) => directoryOf(pod, volume)),
    directoryOf: (pod, name) =>
      directoryOf(
        pod,
        specOf(pod).volumes!.find((each) => each.name === name)!,
      ),
    async mountsOf(pod, container, env, features) {
      // A disk can disappear between two starts of a container.
      const directories = directoriesOf(pod, container);
      await admitDirectories(pod, directories);
      // A privileged container is root on the node anyway.
      for (const { path, holdsData, isPrivileged } of directories)
        if (holdsData && !isPrivileged) await guard.distrust(path);
      return containerMountsOf({
        host,
        pod,
        container,
        env,
        features,
        storage,
        async sourceOf(volume) {
          if (volume.hostPath) await setUpHostPath(pod, volume);
          const path = directoryOf(pod, volume);
          const persistent = storage.boundVolume(pod, volume.name);
          return volume.hostPath || (persistent && hostPathOfVolume(persistent)) ? guard.resolve(path) : { path };
        },
      });
    },
    annotationsOf: (pod, container) =>
      guard.annotationsOf([
        ...directoriesOf(pod, container).filter(({ path, followsMounts }) => !followsMounts && guard.tracks(path)),
        // The parent of all pod directories stands for everything that the kubelet provides, such as tokens and emptyDirs.
        { containerPath: "", path: dirname(options.podDirectory(pod.metadata.uid)), holdsData: false },
      ]),
    groupsOf: (pod) =>
      usedVolumesOf(pod)
        .map(({ name }) => storage.boundVolume(pod, name)?.metadata.annotations?.["pv.beta.kubernetes.io/gid"] ?? "")
        .filter((text) => /^\d+$/.test(text) && Number(text) < 2 ** 32)
        .map(Number),
    devicesOf: (pod, { volumeDevices = [] }) =>
      volumeDevices.map(({ name, devicePath }) => {
        const { path, readOnly } = storage.get(pod, name)!;
        return { hostPath: path, containerPath: devicePath, readOnly };
      }),
  };
}

/**
 * The files count toward the pod's memory, so the pod's memory limit caps the size too. 0 selects the kernel's default.
 */
function tmpfsBytes(pod: Pod, sizeLimit: string | undefined, { allocatable }: DownwardApiInput): number {
  const limits = [
    parseQuantityValue(sizeLimit),
    podCgroupOf(pod).memoryLimitBytes,
    parseQuantityValue(allocatable.memory),
  ].filter((bytes) => bytes > 0);
  return limits.length === 0 ? 0 : Math.min(...limits);
}

const isDeviceVolume = (pod: Pod, volumeName: string): boolean =>
  pod.spec.containers.some(({ name, volumeMounts = [] }) =>
    volumeMounts.some(
      (mount) => mount.name === volumeName && containerOptionsOf(pod, name)?.devices?.includes(mount.mountPath),
    ),
  );
