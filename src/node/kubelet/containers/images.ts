/**
 * Ensures that a container's image is present according to its pull policy, with backoff and Events.
 *
 * @see k8s.io/kubernetes/pkg/kubelet/images
 */
import { imageNamespaceOf, mayUseLoopback, namespaceImagePrefix, parseTime } from "#api/index.ts";
import type { Container, Pod } from "#api/types/core.v1.ts";
import {
  errorMessage,
  formatDuration,
  isDiskGuardRefusal,
  isRegistryRateLimit,
  SharedCalls,
  type World,
} from "#lib/base/index.ts";
import { type ImageService, type ImageStatus, type Runtime, RuntimeError } from "#node/runtime/index.ts";
import type { KubeletEvents } from "../events.ts";
import type { KubeletHost } from "../host.ts";
import { specOf } from "../pod/pod-spec.ts";
import { type Backoff, nextBackoff, remainingBackoffMs } from "../pod/restart-backoff.ts";
import type { StartFailure } from "../pod/start-history.ts";
import type { ConfigSourceLookup } from "./environment.ts";
import type { ImagePullRecords } from "./image-pull-records.ts";
import { credentialsFor, type PullCredential } from "./registry-auth.ts";

export interface ImageManager {
  /** Returns the image, or the reason why it is unavailable. Rejects if the pod terminates. */
  ensure(request: ImageRequest): Promise<ImageStatus | StartFailure>;
  /** See `SharedImages` for this method and the next. */
  tagOf(image: string): Promise<string>;
  hasDigestOf(image: string, id: string): Promise<boolean>;
  /** Clears the pull backoffs of a removed pod. */
  forget(podUid: string): void;
  /** Clears the pull backoffs for shared images. Returns the UIDs of the affected pods. */
  forgetShared(): Promise<readonly string[]>;
}

export interface ImageRequest {
  readonly pod: Pod;
  readonly container: Container;
  readonly references: ConfigSourceLookup;
  /** The `imageId` with which this container last ran on this node, unless its image has been changed since. */
  readonly previousImageId?: string | undefined;
  readonly signal: AbortSignal;
}

/**
 * Shared images are images that were loaded on some node of the cluster. They count as present, and are never pulled
 * from a registry.
 */
export interface SharedImages extends Pick<ImageService, "pull"> {
  /**
   * `missing` means that this node lacks the image or has another version. `other` means that it is not a shared image.
   */
  stateOf(image: string): Promise<"present" | "missing" | "other">;
  /** Returns the name under which nodes store `image`. It differs only for a pushed image referenced by digest. */
  tagOf(image: string): Promise<string>;
  /** Returns whether image `id` has the digest in the reference `image`. Rejects if that cannot be verified. */
  hasDigestOf(image: string, id: string): Promise<boolean>;
  /** Calls `listener` when an image is loaded on any node. Returns a function that unsubscribes. */
  onLoaded(listener: () => void): () => void;
  /** Returns whether the cluster needs this node's copy of the image, which exempts it from garbage collection. */
  isNeeded(image: ImageStatus): Promise<boolean>;
  /** Returns a blob of a shared image, to serve to other nodes. */
  blob(digest: string): Blob | undefined;
}

/** Retry delay after `ErrImageNeverPull` or `InvalidImageName`, in case the image is loaded manually. */
const recheckMs = 10_000;

export const isStartFailure = (result: ImageStatus | StartFailure): result is StartFailure => "step" in result;

export function createImageManager(options: {
  readonly world: World;
  readonly runtime: Runtime;
  readonly events: KubeletEvents;
  readonly egress: KubeletHost["egress"];
  readonly shared: SharedImages | undefined;
  readonly privateImages: ImagePullRecords;
  readonly onPulled: () => void;
  /** Makes room for the next attempt. The disk guard refuses a pull before disk pressure would remove any image. */
  readonly removeUnused?: () => Promise<void>;
  /** In offline mode, the node uses the images that it has, regardless of their pull policy. */
  readonly isOffline?: () => boolean;
}): ImageManager {
  const { world, runtime, events, shared, privateImages } = options;
  const backoffs = new Map<
    string,
    { backoff: Backoff; failedAtMs: number; error: string; podUid: string; image: string; wasRefused: boolean }
  >();
  const pulls = new SharedCalls<string>();
  const backoffKey = (pod: Pod, image: string) => `${pod.metadata.uid}/${image}`;

  /** Tries each credential. If all fail, a refusal outranks an outage, which would allow a restart from the local image. */
  async function pull(image: string, request: ImageRequest): Promise<void> {
    const credentials = credentialsFor(image, secretsOf(request));
    if (credentials.length === 0) return pullWith(undefined, image, request);
    const errors: unknown[] = [];
    for (const credential of credentials) {
      try {
        return await pullWith(credential, image, request);
      } catch (error) {
        request.signal.throwIfAborted();
        if (isDiskGuardRefusal(error)) await options.removeUnused?.();
        errors.push(error);
      }
    }
    throw errors.find((error) => !isOutage(error)) ?? errors[0];
  }

  /**
   * A namespace's containers that need the same image with the same credentials share one pull, which is aborted when
   * all of their pods terminate.
   */
  function pullWith(credential: PullCredential | undefined, image: string, request: ImageRequest): Promise<void> {
    const auth = credential?.auth;
    const { pod, signal } = request;
    const { namespace } = pod.metadata;
    const guard = options.egress && {
      check: options.egress.checkFor({ namespace }),
      trustsRegistry: mayUseLoopback(pod, image),
    };
    const key = JSON.stringify([image, auth, guard?.trustsRegistry, namespace]);
    const start = (ofAll: AbortSignal) =>
      (shared ?? runtime.images).pull(image, {
        ...(auth && { auth }),
        ...(guard && { guard }),
        namespace,
        signal: ofAll,
      });
    const secretUids = credential ? [credential.secretUid] : [];
    return privateImages.record(image, secretUids, () => pulls.run(key, signal, start), signal);
  }

  async function ensure(request: ImageRequest): Promise<ImageStatus | StartFailure> {
    const { pod, container } = request;
    const image = container.image!;
    const warn = (reason: string, message: string) => events.container(pod, container, "Warning", reason, message);
    const failure = (reason: string, message: string, retryAtMs: number): StartFailure => {
      warn("Failed", `Error: ${reason}`);
      return { step: "pull", reason, message, retryAtMs };
    };

    if (!isReference(image)) {
      const message = `Failed to apply default image tag ${JSON.stringify(image)}: couldn't parse image name ${JSON.stringify(image)}: invalid reference format`;
      warn("InspectFailed", message);
      return failure("InvalidImageName", message, world.clock.now() + recheckMs);
    }
    const state = (await shared?.stateOf(image)) ?? "other";
    const isOffline = options.isOffline?.() ?? false;
    const found = state === "missing" && !isOffline ? undefined : await runtime.images.status(image);
    const refusal = namespaceRefusalOf(pod, image, found, state !== "other" || isOffline);
    if (refusal !== undefined) {
      warn("Failed", refusal);
      // This node may learn of a new image just after its first pod.
      const isNew = world.clock.now() - (parseTime(pod.metadata.creationTimestamp) ?? 0) < recheckMs;
      return failure("ErrImagePull", refusal, world.clock.now() + (isNew ? errorShownMs : recheckMs));
    }
    const isAllowed = found && (state === "present" || (await privateImages.mayUse(found.id, secretUidsOf(request))));
    const present = isAllowed ? found : undefined;
    const policy = container.imagePullPolicy ?? defaultPolicy(image);
    if (present && (policy !== "Always" || state === "present" || isOffline)) {
      const message = `Container image ${JSON.stringify(image)} already present on machine and can be accessed by the pod`;
      events.container(pod, container, "Normal", "Pulled", message);
      return present;
    }
    if (policy === "Never" && state === "other") {
      const message = `Container image ${JSON.stringify(image)} is not present with pull policy of Never`;
      warn("ErrImageNeverPull", message);
      return failure("ErrImageNeverPull", message, world.clock.now() + recheckMs);
    }

    const key = backoffKey(pod, image);
    const before = backoffs.get(key);
    const heldMs = before && remainingBackoffMs(before.backoff, before.failedAtMs, world.clock.now());
    if (before && heldMs !== undefined) {
      const message = `Back-off pulling image ${JSON.stringify(image)}`;
      events.container(pod, container, "Normal", "BackOff", message);
      return failure("ImagePullBackOff", `${message}: ErrImagePull: ${before.error}`, world.clock.now() + heldMs);
    }
    return pullNow(request, key);
  }

  async function pullNow(request: ImageRequest, key: string): Promise<ImageStatus | StartFailure> {
    const { pod, container } = request;
    const image = container.image!;
    events.container(pod, container, "Normal", "Pulling", `Pulling image ${JSON.stringify(image)}`);
    const beganMs = world.clock.monotonicMs();
    try {
      await pull(image, request);
      const status = await runtime.images.status(image);
      if (!status) throw new RuntimeError("ImageNotFound", "image disappeared right after it was pulled");
      backoffs.delete(key);
      options.onPulled();
      const took = formatDuration(Math.round(world.clock.monotonicMs() - beganMs));
      const message = `Successfully pulled image ${JSON.stringify(image)} in ${took} (${took} including waiting). Image size: ${status.sizeBytes} bytes.`;
      events.container(pod, container, "Normal", "Pulled", message);
      return status;
    } catch (error) {
      if (request.signal.aborted) throw error;
      const text = errorMessage(error);
      const nowMs = world.clock.now();
      if (error instanceof RuntimeError && error.type === "InvalidImageName") {
        events.container(pod, container, "Warning", "InspectFailed", text);
        events.container(pod, container, "Warning", "Failed", "Error: InvalidImageName");
        return { step: "pull", reason: "InvalidImageName", message: text, retryAtMs: nowMs + recheckMs };
      }
      // An outage does not undo an earlier refusal.
      const wasRefused = !isOutage(error) || backoffs.get(key)?.wasRefused === true;
      const previous = wasRefused ? undefined : await previousImageOf(request, isRegistryRateLimit(text));
      if (previous) {
        const message = `Restarting from the local image ${previous.id}, because the registry is unreachable: ${text}`;
        events.container(pod, container, "Warning", "RegistryUnavailable", message);
        return previous;
      }
      const backoff = nextBackoff(backoffs.get(key)?.backoff, nowMs);
      backoffs.set(key, { backoff, failedAtMs: nowMs, error: text, podUid: pod.metadata.uid, image, wasRefused });
      events.container(pod, container, "Warning", "Failed", `Failed to pull image ${JSON.stringify(image)}: ${text}`);
      events.container(pod, container, "Warning", "Failed", "Error: ErrImagePull");
      reportMissingSecrets(request);
      // The next attempt within the backoff reports ImagePullBackOff.
      return { step: "pull", reason: "ErrImagePull", message: text, retryAtMs: nowMs + errorShownMs };
    }
  }

  function reportMissingSecrets({ pod, references }: ImageRequest): void {
    const missing = secretNamesOf(pod).filter((name) => !references.secret(name));
    if (missing.length === 0) return;
    events.pod(
      pod,
      "Warning",
      "FailedToRetrieveImagePullSecret",
      `Image pull secrets not found: ${missing.join(", ")}`,
    );
  }

  /** @see docs/internals/runtime.md#restarting-without-a-registry */
  async function previousImageOf(request: ImageRequest, isRateLimited: boolean): Promise<ImageStatus | undefined> {
    const tagged = await runtime.images.status(request.container.image!);
    const isPulled = isRateLimited && tagged !== undefined && tagged.repoDigests.length > 0;
    const previousImageId = request.previousImageId ?? (isPulled ? tagged.id : undefined);
    if (!previousImageId) return undefined;
    const isSame = tagged && [tagged.id, ...tagged.repoDigests].includes(previousImageId);
    const image = isSame ? tagged : await runtime.images.status(previousImageId);
    return image && (await privateImages.mayUse(image.id, secretUidsOf(request))) ? image : undefined;
  }

  return {
    ensure,
    tagOf: async (image) => (await shared?.tagOf(image)) ?? image,
    hasDigestOf: async (image, id) => (await shared?.hasDigestOf(image, id)) ?? false,
    async forgetShared() {
      const podUids: string[] = [];
      for (const [key, { podUid, image }] of [...backoffs]) {
        if ((await shared?.stateOf(image)) !== "other" && backoffs.delete(key)) podUids.push(podUid);
      }
      return podUids;
    },
    forget(podUid) {
      for (const key of backoffs.keys()) if (key.startsWith(`${podUid}/`)) backoffs.delete(key);
    },
  };
}

/**
 * Returns why the pod may not run an image that a namespace owns.
 *
 * @param isPublished false if the name has no ClusterImage, as when it belonged to a deleted namespace
 */
export function namespaceRefusalOf(
  pod: Pod,
  image: string,
  found: Pick<ImageStatus, "repoTags" | "repoDigests"> | undefined,
  isPublished: boolean,
): string | undefined {
  const owner = imageNamespaceOf(image);
  if (owner !== undefined) {
    if (owner !== pod.metadata.namespace)
      return `only pods in the namespace ${owner} can run ${image}; push it under ${namespaceImagePrefix(pod.metadata.namespace)}`;
    return isPublished ? undefined : `the cluster does not have the image ${image}; build, push or load it again`;
  }
  const names = [...(found?.repoTags ?? []), ...(found?.repoDigests ?? [])];
  const isPrivate = names.length > 0 && names.every((name) => imageNamespaceOf(name) !== undefined);
  return isPrivate ? `the image ${image} belongs to a namespace; refer to it by name, not by ID` : undefined;
}

const isOutage = (error: unknown): boolean => error instanceof RuntimeError && error.type === "RegistryUnavailable";

const secretNamesOf = (pod: Pod): readonly string[] =>
  (specOf(pod).imagePullSecrets ?? []).flatMap(({ name }) => name || []);

const secretsOf = ({ pod, references }: ImageRequest) =>
  secretNamesOf(pod).flatMap((name) => references.secret(name) ?? []);

const secretUidsOf = (request: ImageRequest): string[] => secretsOf(request).flatMap((each) => each.metadata.uid ?? []);

/** A failed pull is reported as ErrImagePull for this long, then as ImagePullBackOff. */
const errorShownMs = 1000;

/** Returns the API server's default policy: `Always` for `latest` and untagged images, otherwise `IfNotPresent`. */
const defaultPolicy = (image: string): string => {
  const tag = /:([^/:@]+)$/.exec(image)?.[1];
  return !image.includes("@") && (tag === undefined || tag === "latest") ? "Always" : "IfNotPresent";
};

const referencePattern =
  /^(?:[a-zA-Z0-9](?:[a-zA-Z0-9.-]*[a-zA-Z0-9])?(?::[0-9]+)?\/)?[a-z0-9]+(?:(?:[._]|__|-+)[a-z0-9]+)*(?:\/[a-z0-9]+(?:(?:[._]|__|-+)[a-z0-9]+)*)*(?::[\w][\w.-]{0,127})?(?:@[A-Za-z][A-Za-z0-9]*:[0-9a-fA-F]{32,})?$/;

const isReference = (image: string): boolean => image.length <= 4096 && referencePattern.test(image);
