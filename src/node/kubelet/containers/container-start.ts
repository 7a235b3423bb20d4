/**
 * Starts one container: pulls the image, builds the configuration, creates and starts it, and runs its postStart hook.
 *
 * @see k8s.io/kubernetes/pkg/kubelet/kuberuntime
 */
import { filesScopeOf, predecessorsOf } from "#api/application/index.ts";
import { containerOptionsOf, imageInspectedReason, isDigestReference, volumesMountedReason } from "#api/index.ts";
import type { Container, EphemeralContainer, Pod, Service } from "#api/types/core.v1.ts";
import { errorMessage, untilAborted, type World } from "#lib/base/index.ts";
import {
  type ContainerConfig,
  type ContainerStatus,
  type ImageStatus,
  type Mount,
  type Runtime,
  RuntimeError,
  type RuntimeVersion,
} from "#node/runtime/index.ts";
import type { PodDevices } from "../devices/pod-devices.ts";
import type { KubeletEvents } from "../events.ts";
import type { KubeletHost, MachineInfo } from "../host.ts";
import { generatedPathsOf } from "../layout/volume-paths.ts";
import { containerHashAnnotation, containerInstancesOf, reportedStatus, type StopRequest } from "../pod/plan.ts";
import { containerHash, graceSecondsOf, specOf } from "../pod/pod-spec.ts";
import { sharedNetworkOf } from "../pod/shared-network.ts";
import type { StartFailure } from "../pod/start-history.ts";
import { runHook } from "../probes/handlers.ts";
import type { ConfigMapSecretCache } from "../volumes/configmaps-and-secrets.ts";
import { imageMountOf } from "../volumes/mounts.ts";
import { VolumeError } from "../volumes/volume-error.ts";
import type { VolumeManager } from "../volumes/volume-manager.ts";
import { ContainerConfigError } from "./container-config-error.ts";
import { containerConfigOf, type NodeSeccomp } from "./container-config.ts";
import { checkMountsSupported, imageVolumeMountsOf } from "./container-mounts.ts";
import { describeImage, differencesFromDocker, withContainerOptions } from "./container-options.ts";
import { type ClusterDnsSettings, hostsFileOf } from "./dns.ts";
import type { DownwardApiInput } from "./downward-api.ts";
import { readEnvFiles } from "./env-file.ts";
import { containerEnvOf } from "./environment.ts";
import { type ImageManager, isStartFailure } from "./images.ts";
import type { PodLogs } from "./pod-logs.ts";
import { terminationMessageFile } from "./termination-message.ts";

export interface ContainerStarterOptions {
  readonly world: World;
  readonly runtime: Runtime;
  readonly features: RuntimeVersion;
  readonly host: KubeletHost;
  readonly events: KubeletEvents;
  readonly images: ImageManager;
  readonly volumes: VolumeManager;
  readonly devices: PodDevices;
  readonly references: ConfigMapSecretCache;
  readonly services: () => Iterable<Service>;
  readonly names: ClusterDnsSettings;
  readonly machine: MachineInfo;
  readonly seccomp: NodeSeccomp;
  readonly podDirectory: (podUid: string) => string;
  readonly logs: PodLogs;
}

export interface StartRequest {
  readonly pod: Pod;
  readonly container: Container;
  readonly attempt: number;
  readonly round: number;
  readonly sandboxId: string;
  readonly instances: readonly ContainerStatus[];
  readonly leftover?: string;
  readonly input: DownwardApiInput;
  /** Resolves to undefined once the pod's network allows the start, or to the reason why it does not. */
  readonly network: Promise<string | undefined>;
  /** Aborted when the pod terminates. */
  readonly signal: AbortSignal;
  /** See `ContainerStopper.stop`. */
  readonly stop: (request: StopRequest) => Promise<void> | undefined;
}

/** Retry delay after any failure other than a failed pull. A ConfigMap or Secret change triggers an earlier retry. */
const retryMs = 10_000;
const quickRetryMs = 1_000;
const networkRetryMs = 1_000;
const hookTimeoutMs = 24 * 3_600_000;

/** Returns the reason why the container could not start, or undefined if it is running or the pod is terminating. */
export type ContainerStarter = (request: StartRequest) => Promise<StartFailure | undefined>;

export function createContainerStarter(options: ContainerStarterOptions): ContainerStarter {
  const { world, runtime, host, events, images, volumes, references } = options;

  async function start(request: StartRequest): Promise<StartFailure | undefined> {
    const { pod, container, signal } = request;
    if (containerOptionsOf(pod, container.name)?.mountOnly) {
      const message = "The pod holds a volume for an import or export";
      return { step: "create", reason: volumesMountedReason, message, retryAtMs: world.clock.now() + retryMs };
    }
    await references.synced(pod.metadata.uid);
    const tag = await images.tagOf(container.image!);
    const image = await ensureImages({ ...request, container: { ...container, image: tag } });
    if (signal.aborted) return undefined;
    if (isStartFailure(image)) return image;
    const isByDigest = tag !== container.image;
    const mismatch = isByDigest ? await verifyDigest(request, image) : undefined;
    if (mismatch !== undefined) return mismatch;
    if (containerOptionsOf(pod, container.name)?.inspectImage) {
      const retryAtMs = world.clock.now() + retryMs;
      const message = describeImage(image, tag, options.features);
      return { step: "create", reason: imageInspectedReason, message, retryAtMs };
    }

    // Create by ID, because the tag may move to another image in the meantime.
    const hasTagMoved = request.attempt > 0 && (await runtime.images.status(tag))?.id !== image.id;
    const name = (isByDigest && !isDigestReference(tag)) || hasTagMoved ? image.id : tag;
    const created = await create(request, image, name).catch((error: unknown) => creationFailed(request, error));
    if (typeof created !== "string") return created;
    events.container(pod, container, "Normal", "Created", "Container created");
    const refusal = await untilAborted(request.network, signal);
    if (refusal !== undefined) {
      const retryAtMs = world.clock.now() + networkRetryMs;
      return { ...fail(request, "create", "NetworkNotReady", new Error(refusal)), retryAtMs };
    }
    if (signal.aborted) return undefined;
    try {
      await runtime.startContainer(created);
    } catch (error) {
      // The runtime lists the container as exited, so the restart backoff determines the next attempt.
      return { ...fail(request, "start", "RunContainerError", error), retryAtMs: world.clock.now() };
    }
    events.container(pod, container, "Normal", "Started", "Container started");
    await options.logs
      .link(pod, container, { id: created, attempt: request.attempt })
      .catch((error: unknown) => world.log.warn("failed to create the log symlink for log collectors", { error }));
    return runPostStart(request, created);
  }

  /** Pulls the images of the container's image volumes, then its own image, which it returns. */
  async function ensureImages(request: StartRequest): Promise<ImageStatus | StartFailure> {
    const { pod, container, signal } = request;
    const common = { pod, references: references.in(pod.metadata.namespace), signal };
    const sources = options.features.imageMounts ? imageVolumeMountsOf(pod, container).map(({ source }) => source) : [];
    for (const { reference: image, pullPolicy: imagePullPolicy } of new Set(sources)) {
      const result = await images.ensure({ ...common, container: { name: container.name, image, imagePullPolicy } });
      if (isStartFailure(result)) return result;
    }
    return images.ensure({ ...common, container, previousImageId: previousImageIdOf(request) });
  }

  async function verifyDigest(request: StartRequest, { id }: ImageStatus): Promise<StartFailure | undefined> {
    const name = request.container.image!;
    try {
      if (await images.hasDigestOf(name, id)) return undefined;
      return fail(request, "pull", "ErrImagePull", `this node has no image with the digest of ${name}`);
    } catch (error) {
      return fail(request, "pull", "ErrImagePull", error);
    }
  }

  function creationFailed(request: StartRequest, error: unknown): StartFailure {
    const retryAtMs = world.clock.now() + quickRetryMs;
    if (error instanceof RuntimeError && (error.type === "NotRunning" || error.type === "NotFound")) {
      // The sandbox is gone. `pod/plan.ts` then plans a new sandbox, which clears the recorded failures.
      return { step: "create", reason: "CreateContainerError", message: error.message, retryAtMs };
    }
    if (error instanceof RuntimeError && error.type === "Busy")
      return { step: "configure", reason: "ContainerCreating", message: error.message, retryAtMs };
    // Neither the pod's spec nor its image is at fault, so the container waits as it does for any other volume.
    if (error instanceof VolumeError) return fail(request, "configure", "ContainerCreating", error);
    return error instanceof ContainerConfigError
      ? fail(request, "configure", "CreateContainerConfigError", error)
      : fail(request, "create", "CreateContainerError", error);
  }

  function fail(
    { pod, container }: StartRequest,
    step: StartFailure["step"],
    reason: string,
    error: unknown,
  ): StartFailure {
    const message = errorMessage(error);
    events.container(pod, container, "Warning", "Failed", `Error: ${message}`);
    return { step, reason, message, retryAtMs: world.clock.now() + retryMs };
  }

  /** Returns the container ID. `name` is the image's name in the runtime. */
  async function create(request: StartRequest, image: ImageStatus, name: string): Promise<string> {
    const { pod, container, attempt, round, sandboxId, leftover, input } = request;
    const features = options.features;
    checkMountsSupported(pod, container, features);
    const env = containerEnvOf({
      pod,
      container,
      references: references.in(pod.metadata.namespace),
      services: options.services(),
      input,
      files: await readEnvFiles(host, container, (volume) => volumes.directoryOf(pod, volume)),
    });
    const imageMounts = imageVolumeMountsOf(pod, container).map((each) => imageMountOf(each, env));
    const claimed = await options.devices.injectionFor(pod, container);
    const injection = {
      ...claimed,
      groups: [...claimed.groups, ...volumes.groupsOf(pod)],
      devices: [...claimed.devices, ...volumes.devicesOf(pod, container)],
    };
    const own = [...(await volumes.mountsOf(pod, container, env, features)), ...injection.mounts];
    const mounts = [...own, ...(await kubeletMounts(request, own))];
    const config = containerConfigOf({
      pod,
      container,
      attempt,
      round,
      image,
      env,
      mounts,
      imageMounts,
      injection,
      targetContainerId: targetOf(request),
      machine: options.machine,
      seccomp: options.seccomp,
      hasAppArmor: features.appArmor,
    });
    const annotations = { ...config.annotations, ...(await volumes.annotationsOf(pod, container)) };
    if (leftover !== undefined) await runtime.removeContainer(leftover);
    const endsNetwork = sharedNetworkOf(pod) !== undefined && container.name === specOf(pod).containers[0]!.name;
    const keptFiles = runtime.keptLayers && keptFilesOf(request);
    const complete = {
      ...config,
      annotations,
      image: name,
      ...(keptFiles && { keptFiles }),
      ...(endsNetwork && { endsNetwork }),
    };
    return runtime.createContainer(sandboxId, applyOptions(request, image, complete));
  }

  function applyOptions(
    { pod, container }: StartRequest,
    image: ImageStatus,
    config: ContainerConfig,
  ): ContainerConfig {
    const own = containerOptionsOf(pod, container.name);
    if (own === undefined) return config;
    const input = { pod, container, image, options: own, features: options.features, names: options.names };
    for (const message of differencesFromDocker(config, input)) {
      events.container(pod, container, "Warning", "DiffersFromDocker", message);
    }
    return withContainerOptions(config, input);
  }

  /**
   * Returns the mounts for /etc/hosts and the termination message file, unless the container mounts something else
   * there.
   */
  async function kubeletMounts(
    { pod, container, attempt, input }: StartRequest,
    own: readonly Mount[],
  ): Promise<readonly Mount[]> {
    const directory = options.podDirectory(pod.metadata.uid);
    const mounts: Mount[] = [];
    const add = async (containerPath: string, hostPath: string, write: (hostPath: string) => Promise<void>) => {
      if (own.some((each) => each.containerPath === containerPath)) return;
      await write(hostPath);
      mounts.push({ hostPath, containerPath, readOnly: false, propagation: "private", isManaged: true });
    };
    await add("/etc/hosts", generatedPathsOf(directory).hosts, (path) => writeHosts(pod, input, path));
    const messageFile = terminationMessageFile(directory, container.name, attempt);
    // World-writable, because the container may run as any user.
    await add(container.terminationMessagePath ?? "/dev/termination-log", messageFile, (path) =>
      host.writeFileInPlace(path, "", 0o666),
    );
    return mounts;
  }

  async function writeHosts(pod: Pod, { podIps, hostIps }: DownwardApiInput, path: string): Promise<void> {
    const machine = specOf(pod).hostNetwork ? await host.readFile("/etc/hosts") : undefined;
    const machineHosts = machine ? new TextDecoder().decode(machine) : "";
    await host.writeFileInPlace(path, hostsFileOf(pod, options.names, { podIps, hostIps, machineHosts }), 0o644);
  }

  /**
   * The container counts as started only after its postStart hook. If the hook fails, the container is killed, and
   * restarts as if it had crashed.
   */
  async function runPostStart(
    { pod, container, input, stop }: StartRequest,
    containerId: string,
  ): Promise<StartFailure | undefined> {
    const hook = container.lifecycle?.postStart;
    if (!hook) return undefined;
    const target = { pod, container, containerId, podIp: input.podIps[0] ?? "", timeoutMs: hookTimeoutMs };
    const { ok, output, isRefused } = await runHook(options, hook, target);
    if (ok) return undefined;
    const message = isRefused ? `PostStartHook failed: ${output}` : "PostStartHook failed";
    events.container(pod, container, "Warning", "FailedPostStartHook", message);
    world.log.warn("postStart hook failed", { pod: pod.metadata.name, container: container.name, output });
    const deadlineMs = world.clock.now() + graceSecondsOf(pod) * 1000;
    await stop({ containerId, name: container.name, deadlineMs, reason: "PostStartHookFailed" });
    return { step: "start", reason: "PostStartHookError", message, retryAtMs: world.clock.now() };
  }

  return async (request) => {
    try {
      return await start(request);
    } catch (error) {
      if (request.signal.aborted) return undefined;
      world.log.warn("failed to start a container", { container: request.container.name, error });
      return fail(request, "create", "RunContainerError", error);
    }
  };
}

/** Only the service's own container keeps its files, and not a sidecar or a debugging container. */
function keptFilesOf({ pod, container }: StartRequest): ContainerConfig["keptFiles"] {
  const scope = containerOptionsOf(pod, container.name) && filesScopeOf(pod);
  return scope === undefined ? undefined : { scope, predecessors: predecessorsOf(pod).map(({ uid }) => uid) };
}

function previousImageIdOf({ pod, container, instances }: StartRequest): string | undefined {
  const [latest] = containerInstancesOf(instances, container.name);
  if (latest)
    return latest.annotations[containerHashAnnotation] === containerHash(container) ? latest.imageId : undefined;
  // A power cut can lose the runtime's records.
  const reported = reportedStatus(pod, container.name);
  return reported?.image === container.image ? reported?.imageID : undefined;
}

/**
 * Returns the ID of the container whose PID namespace an ephemeral container joins. Returns undefined if all of the
 * pod's containers already share a PID namespace.
 */
function targetOf({ pod, container, instances }: StartRequest): string | undefined {
  const { targetContainerName: name } = container as EphemeralContainer;
  if (!name || specOf(pod).shareProcessNamespace || specOf(pod).hostPID) return undefined;
  const target = instances.find((each) => each.name === name && each.state === "running");
  if (!target) throw new ContainerConfigError(`target container "${name}" is not running`);
  return target.id;
}
