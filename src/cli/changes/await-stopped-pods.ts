import { type Client, resourceReferences } from "#api/client/index.ts";
import { isNodeReady, keyOf } from "#api/index.ts";
import type { Pod } from "#api/types/core.v1.ts";
import type { Io } from "../terminal/io.ts";
import { awaitResult } from "./await-result.ts";

const { nodes, pods } = resourceReferences;

/**
 * Waits for the terminating pods that match, after their files were replaced. Until they stop, they keep serving the
 * old files. Pods on nodes that are not ready are ignored, because nothing can confirm that they have stopped.
 */
export async function awaitStoppedPods(
  io: Io,
  client: Client,
  matches: (pod: Pod) => boolean,
  namespace?: string,
): Promise<void> {
  const read = async () => {
    const ready = new Set<string | undefined>(
      (await client.list(nodes, {})).items.filter(isNodeReady).map(({ metadata }) => metadata.name),
    );
    const { items } = await client.list(pods, { namespace });
    return items.filter(
      (pod) => pod.metadata.deletionGracePeriodSeconds && ready.has(pod.spec?.nodeName) && matches(pod),
    );
  };
  const graceSeconds = (await read()).map(({ metadata }) => Number(metadata.deletionGracePeriodSeconds));
  if (graceSeconds.length === 0) return;
  await awaitResult(io, {
    activity: "stopping the pods that use the old files",
    read,
    pendingOf: (left) => left.map(keyOf).join(", ") || undefined,
    stallMsMax: (Math.min(Math.max(...graceSeconds), 3_600) + 60) * 1000,
    advice: 'The files were replaced, and new pods use them. "agent status" shows why these pods do not stop.',
  });
}
