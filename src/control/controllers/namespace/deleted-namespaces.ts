/** Deletes the records of deleted namespaces when they expire or take too much room. Their Secrets go with them. */
import { type DeletedNamespace, deletedNamespaces } from "#api/index.ts";
import { type ControllerOptions, defineController } from "../controller.ts";
import { createExpiryTimer } from "../shared/expiry.ts";
import { ignoreConflictOrNotFound } from "../shared/writes.ts";

export const deletedNamespacesMax = 500;

/** For all deleted namespaces together. */
export const savedBytesMaxOf = ({ storeBytesMax = 2 ** 30 }: ControllerOptions): number =>
  Math.min(storeBytesMax / 10, 128 * 2 ** 20);

export const deletedNamespaceController = defineController({
  name: "deleted-namespace-controller",
  for: deletedNamespaces,
  concurrency: 1,
  permissions: [{ apiGroups: ["kubun.dev"], resources: ["deletednamespaces"], verbs: ["delete"] }],
  setUp({ client, options, world }, records) {
    const leftMsUntil = createExpiryTimer(world.clock);
    /** `agent undelete` postpones the expiration before it relies on the record. */
    const erase = ({ metadata: { name, resourceVersion } }: DeletedNamespace) =>
      ignoreConflictOrNotFound(client.delete(deletedNamespaces, { name }, { preconditions: { resourceVersion } }));
    return {
      async reconcile(record) {
        for (const each of surplusOf([...records.list()], savedBytesMaxOf(options))) {
          const fields = { namespace: each.spec.namespace };
          if (await erase(each)) world.log.info("erased a deleted namespace early, to make room for others", fields);
        }
        const leftMs = leftMsUntil(Date.parse(record.spec.expirationTime));
        if (leftMs > 0) return { requeueAfterMs: leftMs };
        await erase(record);
        return undefined;
      },
    };
  },
});

/** Namespaces without claims go first, so that those of a test suite do not displace one with data. Then the oldest go. */
export function surplusOf(all: readonly DeletedNamespace[], bytesMax: number): readonly DeletedNamespace[] {
  const saved = all.filter(({ metadata, status }) => status !== undefined && !metadata.deletionTimestamp);
  const rankOf = ({ metadata, status }: DeletedNamespace) => `${status!.claims ? 1 : 0}${metadata.creationTimestamp}`;
  let bytes = 0;
  return saved
    .toSorted((a, b) => (rankOf(a) < rankOf(b) ? 1 : -1))
    .filter(({ status }, index) => (bytes += status!.sizeBytes ?? 0) > bytesMax || index >= deletedNamespacesMax);
}
