/**
 * Rewrites all objects of a resource so that they are stored in the current storage version. Then sets the CRD's
 * `storedVersions` to only that version, so that older versions can be removed.
 *
 * @see k8s.io/kubernetes/pkg/controller/storageversionmigrator
 */
import { type Client, type DiscoveredResource, discoverResources, resourceReferences } from "#api/client/index.ts";
import { formatTime, isConditionTrue, isReason, type KubeObject, parseTime, setCondition } from "#api/index.ts";
import type { StorageVersionMigration } from "#api/types/storagemigration.v1.ts";
import { defineController } from "../controller.ts";
import { supportsVerbs } from "../shared/served-kinds.ts";
import { undefinedIfNotFound, ignoreConflictOrNotFound, writeStatus } from "../shared/writes.ts";

const { storageVersionMigrations: migrations, customResourceDefinitions: definitions } = resourceReferences;
const pageSize = 500;
const writesAtOnce = 10;
/** How long to wait for the resource to be served, because a migration may be applied together with its CRD. */
const definitionWaitMs = 60_000;
const definitionPollMs = 1_000;

export const storageVersionMigrator = defineController({
  name: "storage-version-migrator-controller",
  for: migrations,
  concurrency: 1,
  permissions: [
    { apiGroups: ["*"], resources: ["*"], verbs: ["list", "patch"] },
    { apiGroups: [migrations.group], resources: ["storageversionmigrations/status"], verbs: ["update"] },
    { apiGroups: [definitions.group], resources: ["customresourcedefinitions"], verbs: ["get"] },
    { apiGroups: [definitions.group], resources: ["customresourcedefinitions/status"], verbs: ["update"] },
  ],
  setUp({ client, world }) {
    async function report(
      migration: StorageVersionMigration,
      state: keyof typeof reasons,
      message = "",
    ): Promise<undefined> {
      const now = formatTime(world.clock.now());
      const condition = (type: string) => {
        return {
          type,
          status: type === state ? "True" : "False",
          reason: reasons[state],
          message,
          lastTransitionTime: now,
        };
      };
      const running = setCondition(migration.status?.conditions, condition("Running"), now);
      const conditions = setCondition(running, condition(state), now);
      await writeStatus(client, migrations, migration, { ...migration.status, conditions });
    }

    return {
      async reconcile(migration) {
        const is = (type: string) => isConditionTrue(migration.status?.conditions, type);
        if (is("Succeeded") || is("Failed")) return undefined;
        const { group, resource: plural } = migration.spec.resource;
        const { resources } = await discoverResources(client);
        const kind = resources.find((each) => each.group === (group ?? "") && each.plural === plural);
        const ageMs = world.clock.now() - (parseTime(migration.metadata.creationTimestamp) ?? 0);
        if (!kind && ageMs < definitionWaitMs) return { requeueAfterMs: definitionPollMs };
        if (!kind || !supportsVerbs(kind, "list", "patch")) {
          return report(migration, "Failed", "the resource does not exist or does not support list and patch");
        }
        // Writing the condition triggers another reconcile.
        if (!is("Running")) return report(migration, "Running");
        try {
          await migrate(client, kind);
        } catch (error) {
          // Other errors may be transient, so let the queue retry.
          if (!isReason(error, "Invalid", "Forbidden", "BadRequest")) throw error;
          return report(migration, "Failed", (error as Error).message);
        }
        return report(migration, "Succeeded");
      },
    };
  },
});

const reasons = {
  Running: "StorageVersionMigrationInProgress",
  Succeeded: "StorageVersionMigrationSucceeded",
  Failed: "StorageVersionMigrationFailed",
};

async function migrate(client: Client, kind: DiscoveredResource): Promise<void> {
  const definition = await undefinedIfNotFound(client.get(definitions, { name: `${kind.plural}.${kind.group}` }));
  let continueToken: string | undefined;
  do {
    const page = await client.list<KubeObject>(kind, { limit: pageSize, ...(continueToken ? { continueToken } : {}) });
    for (let at = 0; at < page.items.length; at += writesAtOnce) {
      await Promise.all(page.items.slice(at, at + writesAtOnce).map((object) => rewrite(client, kind, object)));
    }
    continueToken = page.metadata.continue;
  } while (continueToken);
  if (!definition) return;
  // If the CRD changed during the migration, this update conflicts and the migration restarts.
  const storedVersions = definition.spec.versions.filter(({ storage }) => storage).map(({ name }) => name);
  const status = { ...definition.status, storedVersions };
  await client.update(definitions, { ...definition, status }, { subresource: "status" });
}

/** Sends an empty patch. A conflict can be ignored, because the conflicting write has already rewritten the object. */
function rewrite(client: Client, kind: DiscoveredResource, { metadata }: KubeObject): Promise<unknown> {
  const { name = "", namespace, resourceVersion } = metadata;
  return ignoreConflictOrNotFound(
    client.patch(kind, { name, namespace }, { metadata: { resourceVersion } }, { type: "merge" }),
  );
}
