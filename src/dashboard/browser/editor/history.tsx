/** An object's version history, with a diff for each version. */
import { useMemo, useState } from "preact/hooks";
import { objectPath } from "#api/client/index.ts";
import { type KubeObject, twoWayMerge } from "#api/index.ts";
import type { ListMeta } from "#api/types/meta.v1.ts";
import { withoutServerMetadata } from "../../model/changes.ts";
import { toYaml } from "../../model/manifests.ts";
import type { Resource } from "../../model/resources.ts";
import type { ObjectPageRef } from "../../model/routes.ts";
import {
  changeAt,
  type HistoryItem,
  restoredManifestOf,
  type VersionChange,
  versionChangesOf,
} from "../../model/versions.ts";
import { Button, EmptyState, ErrorNotice, formatDateTime, Loading } from "../components/basics.tsx";
import { runWithToast, showConfirmation } from "../components/dialogs.tsx";
import { bringBack, holdsFiles, restorePermission } from "../object/deletion.tsx";
import { changeObject, contentOf, readCurrent } from "../object/writes.ts";
import { requestJson, withQuery } from "../state/api.ts";
import { useAsyncResult } from "../state/lists.ts";
import { selectedTime } from "../state/navigation.ts";
import { permissionFor } from "../state/permissions.ts";
import { t } from "../state/preferences.ts";
import { DiffView } from "./editor.tsx";
import { toDiffableYaml } from "./manifest-editor.tsx";

interface HistoryProps {
  readonly resource: Resource;
  readonly pageRef: ObjectPageRef;
}

interface HistoryPage {
  readonly items: readonly HistoryItem[];
  readonly metadata: ListMeta;
}

/** Most versions change only the status, so one request may bring no change at all. */
const changesPerRound = 20;
const requestsPerRound = 10;

interface Versions {
  readonly items: readonly HistoryItem[];
  readonly isCut: boolean;
}

interface VersionQuery {
  readonly rounds: number;
  readonly time: string;
  /** The last answer to this query. It stands while the object has no newer version. */
  readonly known: Versions | undefined;
}

/** Reads until it has enough changes, and the one that was in effect at `time`. */
async function readVersions(
  path: string,
  { rounds, time, known }: VersionQuery,
  signal: AbortSignal,
): Promise<Versions> {
  const items: HistoryItem[] = [];
  for (let next: string | undefined, requests = 1; ; requests++) {
    const page: HistoryPage = await requestJson(withQuery(path, { history: "true", limit: "200", continue: next }), {
      signal,
    });
    items.push(...page.items);
    next = page.metadata.continue;
    if (!next) return { items, isCut: false };
    if (known && known.items[0]?.revision === items[0]?.revision) return known;
    const changes = versionChangesOf(items, false, true);
    const isEnough = changes.length >= rounds * changesPerRound || requests >= rounds * requestsPerRound;
    if (isEnough && (time === "" || changeAt(changes, time))) return { items, isCut: true };
  }
}

export function HistoryTab({ resource, pageRef }: HistoryProps) {
  const path = objectPath(resource, pageRef);
  const time = selectedTime.value;
  const [rounds, setRounds] = useState(1);
  const { value, error } = useAsyncResult(
    `${path} ${rounds} ${time}`,
    (signal): Promise<Versions> => readVersions(path, { rounds, time, known: value }, signal),
    5_000,
  );
  const [hasStatus, setHasStatus] = useState(false);
  const [chosen, setChosen] = useState<string | undefined>(undefined);
  const changes = useMemo(() => versionChangesOf(value?.items ?? [], hasStatus, value?.isCut), [value, hasStatus]);
  const change = changes.find(({ revision }) => revision === chosen) ?? changeAt(changes, time) ?? changes[0];
  if (value === undefined) return error ? <ErrorNotice error={error} /> : <Loading />;
  const earlier = value.isCut && <Button onClick={() => setRounds(rounds + 1)}>{t.earlierVersions}</Button>;
  if (change === undefined) return <EmptyState>{earlier || t.nothingHere}</EmptyState>;
  const textOf = (object: KubeObject | undefined) =>
    object ? toYaml(withoutServerMetadata(object, hasStatus ? "with status" : "without status")) : "";
  // A deletion has no object, so offer the version before it.
  const wanted = change.object ? change : changes.slice(changes.indexOf(change)).find(({ object }) => object);
  return (
    <>
      <div class="actions">
        <Button
          icon="rollback"
          isDisabled={!wanted || (change === changes[0] && change.object !== undefined)}
          needs={
            value.items[0]?.object ? permissionFor("patch", resource, pageRef) : restorePermission(resource, pageRef)
          }
          onClick={() => runWithToast(askToRestore(resource, wanted!))}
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
          {earlier && <li>{earlier}</li>}
        </ul>
        <DiffView before={textOf(change.before)} after={textOf(change.object)} />
      </div>
    </>
  );
}

const describe = ({ object, before, fields }: VersionChange): string =>
  !object ? t.wasDeleted : before ? fields.join(", ") : t.firstVersion;

async function askToRestore(resource: Resource, version: HistoryItem): Promise<string | void> {
  const object = version.object!;
  const name = object.metadata.name!;
  const present = await readCurrent({ resource, object });
  if (present === undefined && holdsFiles(resource.kind)) return bringBack(resource, object);
  const restored = restoredManifestOf(object, present);
  const act = async () => {
    if (present === undefined) return bringBack(resource, object);
    const { patch: body } = twoWayMerge(contentOf(present), contentOf(restored));
    await changeObject({ resource, object: present }, { type: "merge", body }, { reviewed: contentOf });
    return t.restored(name);
  };
  showConfirmation({
    title: t.restorePrompt(name, formatDateTime(Date.parse(version.time))),
    text: present ? t.restoreText : t.recreateText,
    details: (
      <div class="filling">
        <DiffView before={toDiffableYaml(present ? [present] : [])} after={toDiffableYaml([restored])} />
      </div>
    ),
    verb: t.restore,
    act,
  });
}
