/**
 * Creates the VolumeSnapshot CRDs and the `local` snapshot class after the cluster has started, rather than during
 * startup.
 */
import { isReason, localVolumeDriver, snapshotCrds, snapshotGroup, snapshotResources } from "#api/index.ts";
import type { ControllerDescriptor } from "../controller.ts";
import { ensurePlaceholderCrds, placeholderPermission } from "../shared/placeholders.ts";
import { createIfAbsent } from "../shared/writes.ts";
import { defaultClassAnnotation } from "./plan.ts";

/** Delay before retrying while new CRDs are not yet served. */
const definitionsMs = 200;

/**
 * Wraps a controller so that it opens no watches if built-in snapshot support is disabled, for example because the
 * administrator installs their own snapshot controller.
 */
export const ifSnapshotsEnabled = (descriptor: ControllerDescriptor): ControllerDescriptor => ({
  ...descriptor,
  setUp(context) {
    if (!context.options.volumeSnapshots) return { watches: [], reconcile: async () => undefined };
    const parts = descriptor.setUp(context);
    const synced = Promise.all(parts.watches.map((each) => each.synced));
    // The CRDs may not exist yet, and other controllers must not wait for them.
    const start = (enqueue: (key: string) => void) => {
      let ends: readonly (() => void)[] | undefined;
      void synced.then(() => (ends ??= parts.watches.map((each) => each.start(enqueue))));
      return () => {
        for (const end of (ends ??= [])) end();
      };
    };
    return { ...parts, watches: [{ synced: Promise.resolve(), start }] };
  },
});

export const snapshotCrdController = ifSnapshotsEnabled({
  name: "snapshot-definitions-controller",
  concurrency: 1,
  permissions: [
    placeholderPermission,
    { apiGroups: [snapshotGroup], resources: ["volumesnapshotclasses"], verbs: ["create"] },
  ],
  setUp: ({ client, world }) => ({
    watches: [
      {
        synced: Promise.resolve(),
        start: (enqueue) => {
          enqueue("definitions");
          return () => undefined;
        },
      },
    ],
    async reconcile() {
      await ensurePlaceholderCrds(client, snapshotCrds(), world.log);
      try {
        await createIfAbsent(client, snapshotResources.classes, {
          metadata: { name: "local", annotations: { [defaultClassAnnotation]: "true" } },
          driver: localVolumeDriver,
          deletionPolicy: "Delete",
        });
        return undefined;
      } catch (error) {
        if (!isReason(error, "NotFound")) throw error;
        return { requeueAfterMs: definitionsMs };
      }
    },
  }),
});
