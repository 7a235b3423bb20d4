/** The YAML editor for an object. As with `kubectl edit`, only the fields that the user changed are sent. */
import { useMemo, useState } from "preact/hooks";
import { type KubeObject, twoWayMerge } from "#api/index.ts";
import { type Patch, withoutServerMetadata } from "../../model/changes.ts";
import { toYaml } from "../../model/manifests.ts";
import { Button } from "../components/basics.tsx";
import { objectApiPath } from "../object/shared.tsx";
import type { KindViewProps } from "../object/view.ts";
import { patch, requestJson } from "../state/api.ts";
import { showToast } from "../state/messages.ts";
import { isViewingHistory } from "../state/navigation.ts";
import { t } from "../state/preferences.ts";
import { toDiffableYaml, type ManifestChangePlan, ManifestEditor } from "./manifest-editor.tsx";

export function EditObjectTab({ resource, object }: KindViewProps) {
  // The text tracks the live object until the user edits it.
  const [typed, setDraft] = useState<{ readonly original: KubeObject; readonly text: string } | undefined>(undefined);
  const draft = isViewingHistory.value ? undefined : typed;
  const original = draft?.original ?? object;
  const originalText = useMemo(() => toYaml(withoutServerMetadata(original, "with status")), [original]);
  const path = objectApiPath(resource, object);

  async function plan([edited, ...more]: readonly KubeObject[]): Promise<ManifestChangePlan> {
    if (more.length > 0) throw new Error(t.onlyOneObject);
    const difference = twoWayMerge(
      withoutServerMetadata(original, "without status"),
      withoutServerMetadata(edited!, "without status"),
    );
    const body: Patch = { type: "merge", body: difference.patch };
    const [present, result] = await Promise.all([
      requestJson<KubeObject>(path),
      patch<KubeObject>(path, body, { isDryRun: true }),
    ]);
    const apply = async () => {
      // A merge patch replaces whole lists and could overwrite a concurrent change. So check that the object has not
      // changed since the user reviewed the diff, except for its status.
      const newest = await requestJson<KubeObject>(path);
      if (toDiffableYaml([newest]) !== toDiffableYaml([present])) throw new Error(t.changedSinceReview);
      await patch(path, body);
      setDraft(undefined);
      showToast(t.changed(object.metadata.name!));
    };
    const note = toDiffableYaml([present]) === toDiffableYaml([original]) ? undefined : t.changedMeanwhile;
    return { before: [present], after: [result], note, apply };
  }

  return (
    <ManifestEditor
      text={draft?.text ?? originalText}
      isChanged={draft !== undefined}
      plan={plan}
      onChange={(text) => setDraft(text === originalText ? undefined : { original, text })}
    >
      {draft && <Button onClick={() => setDraft(undefined)}>{t.discard}</Button>}
    </ManifestEditor>
  );
}
