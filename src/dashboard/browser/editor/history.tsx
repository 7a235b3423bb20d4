/** An object's version history, with a diff for each version. */
import { useMemo, useState } from "preact/hooks";
import { collectionPath, objectPath } from "#api/client/index.ts";
import type { KubeObject } from "#api/index.ts";
import { withoutServerMetadata } from "../../model/changes.ts";
import { toYaml } from "../../model/manifests.ts";
import type { Resource } from "../../model/resources.ts";
import type { ObjectPageRef } from "../../model/routes.ts";
import { type VersionChange, versionChangesOf, restoreRequestBody, type HistoryItem } from "../../model/versions.ts";
import { Button, EmptyState, ErrorNotice, formatDateTime, Loading } from "../components/basics.tsx";
import { showConfirmation } from "../components/dialogs.tsx";
import { create, request, requestJson } from "../state/api.ts";
import { useAsyncResult } from "../state/lists.ts";
import { t } from "../state/preferences.ts";
import { DiffView } from "./editor.tsx";

interface HistoryProps {
  readonly resource: Resource;
  readonly pageRef: ObjectPageRef;
}

const versionsMax = 200;

export function HistoryTab({ resource, pageRef }: HistoryProps) {
  const path = objectPath(resource, pageRef);
  const { value, error } = useAsyncResult(
    path,
    (signal) => requestJson<{ items: readonly HistoryItem[] }>(`${path}?history=true&limit=${versionsMax}`, { signal }),
    5_000,
  );
  const [hasStatus, setHasStatus] = useState(false);
  const [chosen, setChosen] = useState<string | undefined>(undefined);
  const changes = useMemo(() => versionChangesOf(value?.items ?? [], hasStatus), [value, hasStatus]);
  const change = changes.find(({ revision }) => revision === chosen) ?? changes[0];
  if (value === undefined) return error ? <ErrorNotice error={error} /> : <Loading />;
  if (change === undefined) return <EmptyState>{t.nothingHere}</EmptyState>;
  const textOf = (object: KubeObject | undefined) =>
    object ? toYaml(withoutServerMetadata(object, hasStatus ? "with status" : "without status")) : "";
  // A deletion has no object, so offer the version before it.
  const wanted = change.object ?? change.before;
  const restore = () =>
    showConfirmation({
      title: t.restorePrompt(pageRef.name),
      text: t.restoreText,
      verb: t.restore,
      act: () => write(resource, pageRef, wanted!, value.items[0]!),
    });
  return (
    <>
      <div class="actions">
        <Button
          icon="rollback"
          isDisabled={!wanted || (change === changes[0] && change.object !== undefined)}
          onClick={restore}
        >
          {t.restore}
        </Button>
        <Button isPressed={hasStatus} onClick={() => setHasStatus(!hasStatus)}>
          {t.withStatus}
        </Button>
      </div>
      <div class="history">
        <ul aria-label={t.versions}>
          {changes.map((each) => (
            <li key={each.revision}>
              <button type="button" aria-current={each === change} onClick={() => setChosen(each.revision)}>
                <strong>{formatDateTime(Date.parse(each.time))}</strong>
                <span class="muted">{describe(each)}</span>
              </button>
            </li>
          ))}
        </ul>
        <DiffView before={textOf(change.before)} after={textOf(change.object)} />
      </div>
    </>
  );
}

const describe = ({ object, before, fields }: VersionChange): string =>
  !object ? t.wasDeleted : before ? fields.join(", ") : t.firstVersion;

async function write(
  resource: Resource,
  pageRef: ObjectPageRef,
  wanted: KubeObject,
  newest: HistoryItem,
): Promise<string> {
  if (newest.object === undefined)
    await create(collectionPath(resource, pageRef.namespace), restoreRequestBody(wanted, undefined));
  else {
    const present = await requestJson<KubeObject>(objectPath(resource, pageRef));
    await request(`${objectPath(resource, pageRef)}?fieldManager=kubun-dashboard`, {
      method: "PUT",
      body: restoreRequestBody(wanted, present),
    });
  }
  return t.changed(pageRef.name);
}
