/** The workflow for every YAML change: edit, dry run, review the diff, apply. */
import type { ComponentChildren } from "preact";
import { useLayoutEffect, useRef, useState } from "preact/hooks";
import type { KubeObject } from "#api/index.ts";
import { isJsonObject } from "#lib/base/index.ts";
import { withoutServerMetadata } from "../../model/changes.ts";
import { parseManifests, toYaml } from "../../model/manifests.ts";
import { Button, ErrorNotice, Notice } from "../components/basics.tsx";
import { useAsyncAction } from "../components/dialogs.tsx";
import { isViewingHistory } from "../state/navigation.ts";
import { t } from "../state/preferences.ts";
import { useUnsavedWork } from "../state/unsaved.ts";
import { DiffView, Editor } from "./editor.tsx";

export interface ManifestChangePlan {
  /** The current objects. New objects are omitted. */
  readonly before: readonly KubeObject[];
  readonly after: readonly KubeObject[];
  readonly note?: string | undefined;
  readonly warning?: string | undefined;
  readonly apply: () => Promise<unknown>;
}

interface WorkbenchProps {
  readonly text: string;
  readonly isChanged: boolean;
  readonly isReadOnly?: boolean;
  readonly onChange: (text: string) => void;
  readonly plan: (objects: readonly KubeObject[]) => Promise<ManifestChangePlan>;
  /** Additional controls shown while editing. */
  readonly children?: ComponentChildren;
}

export const toDiffableYaml = (objects: readonly KubeObject[]): string =>
  objects.map((object) => toYaml(withoutServerMetadata(object, "without status"))).join("---\n");

export function ManifestEditor({ text, isChanged, onChange, plan, children, ...props }: WorkbenchProps) {
  const isReadOnly = props.isReadOnly || isViewingHistory.value;
  const [planned, setPlanned] = useState<ManifestChangePlan | undefined>(undefined);
  const { run, isBusy, error } = useAsyncAction();
  const bar = useRef<HTMLDivElement>(null);
  useUnsavedWork(isChanged);
  useLayoutEffect(() => {
    if (planned) bar.current!.querySelector<HTMLElement>(".primary")?.focus();
  }, [planned]);
  const review = () => !isReadOnly && run(async () => setPlanned(await plan(objectsIn(text))));
  const apply = () => run(() => planned!.apply().finally(() => setPlanned(undefined)));
  const before = toDiffableYaml(planned?.before ?? []);
  const after = toDiffableYaml(planned?.after ?? []);
  return (
    <>
      <div class="actions" ref={bar} hidden={isReadOnly}>
        <Button look="primary" icon="check" isDisabled={!planned && !isChanged} onClick={planned ? apply : review}>
          {planned ? t.apply : t.review}
        </Button>
        {planned ? <Button onClick={() => setPlanned(undefined)}>{t.keepEditing}</Button> : children}
        <span class="muted" role="status">
          {isBusy ? t.loading : planned ? (before === after ? t.noDifference : t.dryRunPassed) : t.editorHint}
        </span>
      </div>
      <ErrorNotice error={error} />
      {planned?.note && <Notice tone="idle">{planned.note}</Notice>}
      {planned?.warning && <Notice tone="busy">{planned.warning}</Notice>}
      {planned && <DiffView before={before} after={after} />}
      {/* Stays mounted, to keep its cursor and undo history. */}
      <div class="filling" hidden={planned !== undefined}>
        <Editor text={text} onChange={isReadOnly ? undefined : onChange} onSubmit={review} />
      </div>
    </>
  );
}

/** Throws on the first error in the text. */
function objectsIn(text: string): readonly KubeObject[] {
  const objects = parseManifests(text).flatMap(({ value, errors: [error] }): unknown[] => {
    if (error) throw new Error(t.atLine(text.slice(0, error.from).split("\n").length, error.message));
    return isJsonObject(value) && value["kind"] === "List" && Array.isArray(value["items"]) ? value["items"] : [value];
  });
  const isObject = (value: unknown) =>
    isJsonObject(value) &&
    typeof value["kind"] === "string" &&
    typeof value["apiVersion"] === "string" &&
    isJsonObject(value["metadata"]);
  if (objects.length === 0 || !objects.every(isObject)) throw new Error(t.notAnObject);
  return objects as readonly KubeObject[];
}
