/** Tells the user of `agent delete` how to bring back a claim or a namespace. */
import { type Client, resourceReferences, undefinedIfNotFound } from "#api/client/index.ts";
import {
  deletedNamespaces,
  deletionRetentionMsOf,
  type Draft,
  isReason,
  type KubeObject,
  localVolumeDriver,
  retentionNamespace,
} from "#api/index.ts";
import { agentCommandFor, localTimestampOf } from "#api/problems/index.ts";
import type { PersistentVolumeClaim } from "#api/types/core.v1.ts";
import { formatUserCommand } from "../../output/text.ts";

/** Takes the API server's responses to the deletions. Never rejects, because they have succeeded. */
export async function describeUndo(client: Client, deleted: readonly KubeObject[], nowMs: number): Promise<string> {
  const objects = deleted.filter(
    (each) => each.apiVersion === "v1" && (each.kind === "Namespace" || hasLocalFiles(each)),
  );
  if (objects.length === 0) return "";
  const commandsOf = (kept: readonly KubeObject[]) =>
    kept
      .map(({ kind = "", metadata: { namespace, name = "" } }) => {
        const words = `undelete ${kind === "Namespace" ? "namespace" : "pvc"} ${name}`;
        return `  ${formatUserCommand(agentCommandFor({ kind, namespace, name }, words))}\n`;
      })
      .join("");
  try {
    const { items: records } = await client.list(deletedNamespaces, {});
    const settings = await undefinedIfNotFound(client.get(resourceReferences.namespaces, { name: retentionNamespace }));
    const retentionMs = deletionRetentionMsOf(settings);
    if (retentionMs === 0) return "";
    const errorOf = ({ metadata }: KubeObject) =>
      records.find((each) => each.metadata.name === metadata.uid)?.status?.error;
    const { kept = [], unsaved = [] } = Object.groupBy(objects, (each) => (errorOf(each) ? "unsaved" : "kept"));
    const until = localTimestampOf(nowMs + retentionMs).slice(0, 16);
    return [
      ...unsaved.map((each) => `Warning: the objects of ${each.metadata.name} could not be saved: ${errorOf(each)}\n`),
      kept.length > 0 ? `To undo this until ${until}, unless a disk needs the room:\n${commandsOf(kept)}` : "",
    ].join("");
  } catch (error) {
    return isReason(error, "Forbidden")
      ? `If this was a mistake, ask an administrator soon to run:\n${commandsOf(objects)}`
      : "";
  }
}

function hasLocalFiles(object: KubeObject): boolean {
  const { kind, metadata, spec } = object as Draft<PersistentVolumeClaim>;
  const provisioner = metadata.annotations?.["volume.kubernetes.io/storage-provisioner"];
  const isLocal =
    provisioner === localVolumeDriver || (provisioner === undefined && spec?.volumeName?.startsWith("pvc-"));
  return kind === "PersistentVolumeClaim" && Boolean(spec?.volumeName && isLocal);
}
