/**
 * Maintains placeholder CRDs: definitions that kubun bundles for other projects' APIs, such as the Gateway API, and
 * that the project's own CRDs can replace.
 */
import { isPlaceholderCrd, isReason, type Manifest, placeholderVersion } from "#api/index.ts";
import { type Client, resourceReferences } from "#api/client/index.ts";
import type { CustomResourceDefinition } from "#api/types/apiextensions.v1.ts";
import { errorMessage, type Logger } from "#lib/base/index.ts";
import { createIfAbsent, undefinedIfNotFound } from "./writes.ts";

const definitions = resourceReferences.customResourceDefinitions;

export const placeholderPermission = {
  apiGroups: [definitions.group],
  resources: [definitions.plural],
  verbs: ["create", "get", "update"],
};

/** Creates missing CRDs and upgrades outdated placeholders. Leaves user-installed CRDs alone. */
export async function ensurePlaceholderCrds(
  client: Client,
  bundled: readonly Manifest<CustomResourceDefinition>[],
  log: Logger,
): Promise<void> {
  for (const wanted of bundled) {
    try {
      await keepPlaceholder(client, wanted);
    } catch (error) {
      // The Gateway API ships an admission policy that rejects CRDs from its older releases, which can include these
      // placeholders. Ignore that rejection, because the CRDs that already exist are still served.
      if (!isReason(error, "Invalid")) throw error;
      log.warn("bundled CRD was rejected", { name: wanted.metadata.name, error: errorMessage(error) });
    }
  }
}

async function keepPlaceholder(client: Client, wanted: Manifest<CustomResourceDefinition>): Promise<void> {
  const present = await undefinedIfNotFound(client.get(definitions, { name: wanted.metadata.name }));
  if (present === undefined) await createIfAbsent(client, definitions, wanted);
  else if (isPlaceholderCrd(present) && isOutdated(present, wanted)) {
    const annotations = { ...present.metadata.annotations, ...wanted.metadata.annotations };
    await client.update(definitions, { ...wanted, metadata: { ...present.metadata, annotations } });
  }
}

const isOutdated = (present: Manifest<CustomResourceDefinition>, wanted: Manifest<CustomResourceDefinition>): boolean =>
  (placeholderVersion(present) ?? "").localeCompare(placeholderVersion(wanted)!, "en", { numeric: true }) < 0;
