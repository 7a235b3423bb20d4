/** The YAML editor for an object. The edit is merged with what others change in the meantime. */
import type { ComponentChildren } from "preact";
import { useMemo, useState } from "preact/hooks";
import { collectionPath } from "#api/client/index.ts";
import { type KubeObject, twoWayMerge } from "#api/index.ts";
import { type Patch, withoutServerMetadata } from "../../model/changes.ts";
import { toYaml } from "../../model/manifests.ts";
import { mergeEdit } from "../../model/merge.ts";
import { objectApiPath, type Resource } from "../../model/resources.ts";
import { restoredManifestOf } from "../../model/versions.ts";
import { Button } from "../components/basics.tsx";
import { changeObject, contentOf, readCurrent } from "../object/writes.ts";
import { create, patch } from "../state/api.ts";
import { showToast } from "../state/messages.ts";
import { isViewingHistory } from "../state/navigation.ts";
import { mayDo, permissionFor } from "../state/permissions.ts";
import { t } from "../state/preferences.ts";
import { toDiffableYaml, type ManifestChangePlan, ManifestEditor } from "./manifest-editor.tsx";

interface EditProps {
  readonly resource: Resource;
  /** A draft outlives the object. */
  readonly object: KubeObject | undefined;
  readonly absence: ComponentChildren;
}

export function EditObjectTab({ resource, object, absence }: EditProps) {
  // The text tracks the live object until the user edits it.
  const [typed, setDraft] = useState<{ readonly original: KubeObject; readonly text: string } | undefined>(undefined);
  const draft = isViewingHistory.value ? undefined : typed;
  const original = draft?.original ?? object;
  const originalText = useMemo(() => original && toYaml(withoutServerMetadata(original, "with status")), [original]);
  if (original === undefined) return <>{absence}</>;

  const plan = async ([edited, ...more]: readonly KubeObject[]): Promise<ManifestChangePlan> => {
    if (more.length > 0) throw new Error(t.onlyOneObject);
    const planned = await planEdit(resource, original, edited!);
    const apply = async () => {
      await planned.apply();
      setDraft(undefined);
      showToast(t.changed(original.metadata.name!));
    };
    return { ...planned, apply };
  };

  return (
    <ManifestEditor
      text={draft?.text ?? originalText!}
      isChanged={draft !== undefined}
      isReadOnly={mayDo(permissionFor("patch", resource, original.metadata)) === false}
      plan={plan}
      onChange={(text) => setDraft(text === originalText ? undefined : { original, text })}
    >
      {draft && <Button onClick={() => setDraft(undefined)}>{t.discard}</Button>}
    </ManifestEditor>
  );
}

async function planEdit(resource: Resource, original: KubeObject, edited: KubeObject): Promise<ManifestChangePlan> {
  const present = await readCurrent({ resource, object: original });
  if (present === undefined) {
    const write = (isDryRun: boolean) =>
      create(collectionPath(resource, original.metadata.namespace), restoredManifestOf(edited, undefined), {
        isDryRun,
      });
    return { before: [], after: [await write(true)], note: t.deletedMeanwhile, apply: () => write(false) };
  }
  const { value, conflicts } = mergeEdit(contentOf(original), contentOf(edited), contentOf(present));
  const change: Patch = { type: "merge", body: twoWayMerge(contentOf(present), value).patch };
  const isChanged = toDiffableYaml([present]) !== toDiffableYaml([original]);
  return {
    before: [present],
    after: [await patch<KubeObject>(objectApiPath(resource, present), change, { isDryRun: true })],
    note: isChanged ? t.changedMeanwhile : undefined,
    warning: conflicts.length > 0 ? t.editConflicts(conflicts.join(", ")) : undefined,
    apply: () => changeObject({ resource, object: present }, change, { reviewed: contentOf }),
  };
}
