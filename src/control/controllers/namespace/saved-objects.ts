/** Stores the objects of a deleted namespace in Secrets. */
import { apiVersionOf, resourceReferences } from "#api/client/index.ts";
import { sealPart, secretOfPart } from "#api/client/saved-objects/index.ts";
import { type DeletedNamespace, deletedNamespaces, type KubeObject, savedObjectsSecretType } from "#api/index.ts";
import type { OwnerReference } from "#api/types/meta.v1.ts";
import { formatBytes } from "#lib/base/index.ts";
import type { ControllerContext } from "../controller.ts";
import { PermanentError } from "../shared/phases.ts";
import { createIfAbsent } from "../shared/writes.ts";

const { secrets } = resourceReferences;

/** Fits into a Secret, even if it cannot be compressed. */
const partBytes = 960 * 1024;

/** Throws a PermanentError, and leaves no Secret, if the objects need more than `bytesMax`. */
export async function writeSavedObjects(
  { client, world }: Pick<ControllerContext, "client" | "world">,
  record: DeletedNamespace,
  objects: readonly KubeObject[],
  bytesMax: number,
): Promise<{ readonly parts: number; readonly sizeBytes: number }> {
  const json = new TextEncoder().encode(JSON.stringify(objects));
  const parts = Math.ceil(json.length / partBytes);
  let sizeBytes = 0;
  try {
    for (let part = 0; part < parts; part++) {
      const data = sealPart(record, json.subarray(part * partBytes, (part + 1) * partBytes), world.random);
      sizeBytes += data.objects.length;
      if (sizeBytes > bytesMax)
        throw new PermanentError(`its objects need more than ${formatBytes(bytesMax)}, even when compressed`);
      const metadata = { ...secretOfPart(record, part), ownerReferences: [ownerReferenceTo(record)] };
      const secret = { metadata, type: savedObjectsSecretType, immutable: true, data };
      if (await createIfAbsent(client, secrets, secret)) continue;
      // An interrupted attempt has left a piece of another text.
      await client.delete(secrets, secretOfPart(record, part));
      await client.create(secrets, secret);
    }
  } catch (error) {
    for (let part = 0; part < parts; part++)
      await client.delete(secrets, secretOfPart(record, part)).catch(() => undefined);
    throw error;
  }
  return { parts, sizeBytes };
}

export const ownerReferenceTo = ({ metadata: { name, uid } }: DeletedNamespace): OwnerReference => ({
  apiVersion: apiVersionOf(deletedNamespaces),
  kind: deletedNamespaces.kind,
  name,
  uid,
});
