/** Copies directories as of one instant, and accounts for the time that their pods are frozen. */
import { isMountOnlyPod, localVolumeAnnotations } from "#api/index.ts";
import type { Pod } from "#api/types/core.v1.ts";
import { parseDuration } from "#lib/base/index.ts";
import type { KubeletEvents } from "../events.ts";
import type { KubeletHost } from "../host.ts";
import type { PodFreezeTracker } from "./freezes.ts";
import type { VolumeConsumer } from "./pod-storage.ts";
import type { LocalCopyPaths } from "./storage-host.ts";

interface Dependencies {
  readonly host: KubeletHost;
  readonly events: KubeletEvents;
  readonly freezes: PodFreezeTracker;
}

interface CopyRequest {
  readonly directories: readonly LocalCopyPaths[];
  /** The pods that mount the directories. */
  readonly mounting: readonly VolumeConsumer[];
  /** Pods to freeze as well. */
  readonly writers: readonly Pod[];
  readonly isSnapshotOnly: true | undefined;
}

const freezeMsDefault = 10_000;
const freezeMsMax = 10 * 60_000;

export async function copyAtOneInstant(
  { host, events, freezes }: Dependencies,
  { directories, mounting, writers, isSnapshotOnly }: CopyRequest,
  signal: AbortSignal,
): Promise<void> {
  const others = writers.filter(({ metadata }) => !mounting.some(({ pod }) => pod.metadata.uid === metadata.uid));
  const users = [
    ...mounting.filter(({ pod, readOnly }) => !readOnly && !isMountOnlyPod(pod)),
    ...others.map((pod): VolumeConsumer => ({ pod, claim: undefined, readOnly: false })),
  ];
  const podUids = [...new Set(users.map(({ pod }) => pod.metadata.uid))];
  let endFreeze: (() => number) | undefined;
  const onFreeze = (isFrozen: boolean): void => {
    const frozenMs = endFreeze?.();
    endFreeze = isFrozen ? freezes.begin(podUids) : undefined;
    if (frozenMs === undefined || isSnapshotOnly) return;
    for (const { pod, claim } of users) {
      const what = claim ? `the claim ${claim.metadata.name}` : "a volume";
      const message = `The pod was frozen for ${Math.round(frozenMs)} ms, for a copy of ${what}`;
      events.pod(pod, "Normal", "Frozen", message);
    }
  };
  try {
    await host.storage.copyLocal(
      {
        directories,
        writers: { podUids, freezeMsMax: freezeLimitOf(users) },
        ...(isSnapshotOnly && { isSnapshotOnly }),
      },
      { signal, onFreeze },
    );
  } finally {
    onFreeze(false);
  }
}

/**
 * Reads the freeze timeout from the claim's annotation, or from the pod's annotation if there is no claim. Throws if
 * the timeout is invalid or too long.
 */
function freezeLimitOf(users: readonly VolumeConsumer[]): number {
  const text = (users[0]?.claim ?? users[0]?.pod)?.metadata.annotations?.[localVolumeAnnotations.freezeTimeout];
  const limitMs = text === undefined ? freezeMsDefault : parseDuration(text);
  if (limitMs !== undefined && limitMs > 0 && limitMs <= freezeMsMax) return limitMs;
  throw new Error(
    `the annotation ${localVolumeAnnotations.freezeTimeout} must be a duration of at most 10m, such as 30s`,
  );
}
