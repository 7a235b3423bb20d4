/**
 * Writes all objects of a resource again, so that the store has them in the present storage version. Afterwards the
 * CustomResourceDefinition of the resource lists only that version as stored, and older ones can be removed from it.
 */
import { type Client, type DiscoveredResource, discoverResources, resourceReferences } from "#api/client/index.ts";
import { formatTime, isConditionTrue, isReason, type KubeObject, parseTime, setCondition } from "#api/index.ts";
import type { StorageVersionMigration } from "#api/types/storagemigration.v1.ts";
import { defineController } from "../controller.ts";
import { supports } from "../shared/served-kinds.ts";
import { ifFound, unlessChanged, writeStatus } from "../shared/writes.ts";

const { storageVersionMigrations: migrations, customResourceDefinitions: definitions } = resourceReferences;
const pageSize = 500;
const writesAtOnce = 10;
/** A migration may be applied together with the definition of its resource, which takes a moment to be served. */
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
        const { group, resource: plural } = migration.spec!.resource;
        const { resources } = await discoverResources(client);
        const kind = resources.find((each) => each.group === (group ?? "") && each.plural === plural);
        const ageMs = world.clock.now() - (parseTime(migration.metadata.creationTimestamp) ?? 0);
        if (!kind && ageMs < definitionWaitMs) return { requeueAfterMs: definitionPollMs };
        if (!kind || !supports(kind, "list", "patch")) {
          return report(migration, "Failed", "the server has no such resource that can be listed and patched");
        }
        // The write of the condition wakes the key again.
        if (!is("Running")) return report(migration, "Running");
        try {
          await migrate(client, kind);
        } catch (error) {
          // Other errors can pass, and the queue tries again.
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
  const definition = await ifFound(client.get(definitions, { name: `${kind.plural}.${kind.group}` }));
  let continueToken: string | undefined;
  do {
    const page = await client.list<KubeObject>(kind, { limit: pageSize, ...(continueToken ? { continueToken } : {}) });
    for (let at = 0; at < page.items.length; at += writesAtOnce) {
      await Promise.all(page.items.slice(at, at + writesAtOnce).map((object) => rewrite(client, kind, object)));
    }
    continueToken = page.metadata.continue;
  } while (continueToken);
  if (!definition) return;
  // If the definition has changed meanwhile, this update has a conflict and the migration begins again.
  const storedVersions = definition.spec.versions.filter(({ storage }) => storage).map(({ name }) => name);
  const status = { ...definition.status, storedVersions };
  await client.update(definitions, { ...definition, status }, { subresource: "status" });
}

/**
 * Sends a patch without changes. A conflict does not matter: the change that caused it has written the object again.
 */
function rewrite(client: Client, kind: DiscoveredResource, { metadata }: KubeObject): Promise<unknown> {
  const { name = "", namespace, resourceVersion } = metadata;
  return unlessChanged(client.patch(kind, { name, namespace }, { metadata: { resourceVersion } }, { type: "merge" }));
}
