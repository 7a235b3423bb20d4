/** Object actions, as buttons on the object's page and as icons in its list row. */
import type { TabName } from "../../model/routes.ts";
import { Button } from "../components/basics.tsx";
import { runWithToast } from "../components/dialogs.tsx";
import type { IconName } from "../components/icon.tsx";
import { hrefOf, isViewingHistory, pageRefOf } from "../state/navigation.ts";
import { permissionFor } from "../state/permissions.ts";
import { t } from "../state/preferences.ts";
import { askToDelete } from "./deletion.tsx";
import type { ObjectAction, KindViewProps } from "./view.ts";
import { kindViewOf } from "./views.ts";
import { permittedTabsOf } from "./tabs.ts";

export function ObjectActions(props: KindViewProps) {
  const { needs, run } = deletion(props);
  return (
    <>
      {ownActionsOf(props).map((action) => (
        <Button
          icon={action.icon}
          isDisabled={action.isDisabled}
          needs={action.needs}
          onClick={() => runWithToast(action.run())}
        >
          {action.label}
        </Button>
      ))}
      <Button icon="delete" label={t.delete} needs={needs} onClick={() => runWithToast(run())} />
    </>
  );
}

function ownActionsOf(props: KindViewProps): readonly ObjectAction[] {
  const needs = permissionFor("patch", props.resource, props.object.metadata);
  return (kindViewOf(props.resource).actionsOf?.(props) ?? []).map((action) => ({ needs, ...action }));
}

const tabIcons: Partial<Record<TabName, IconName>> = { logs: "logs", terminal: "terminal", yaml: "yaml" };

/** With `isPartial`, only the object's metadata is available, so kind-specific actions are omitted. */
export function RowActions({ isPartial, ...props }: KindViewProps & { readonly isPartial?: boolean }) {
  if (isViewingHistory.value) return null;
  const pageRef = pageRefOf(props.resource, props.object.metadata);
  const own = isPartial ? [] : ownActionsOf(props);
  return (
    <>
      {permittedTabsOf(props.resource, pageRef.namespace).map(
        (tab) =>
          tabIcons[tab] && (
            <Button look="quiet" icon={tabIcons[tab]} label={t.tabs[tab]} href={hrefOf({ ...pageRef, tab })} />
          ),
      )}
      {[...own, deletion(props)].map(({ icon, label, isDisabled, needs, run }) => (
        <Button
          look="quiet"
          icon={icon}
          label={label}
          isDisabled={isDisabled}
          needs={needs}
          onClick={() => runWithToast(run())}
        />
      ))}
    </>
  );
}

const deletion = (props: KindViewProps): ObjectAction => ({
  icon: "delete",
  label: t.delete,
  needs: permissionFor("delete", props.resource, props.object.metadata),
  run: () => askToDelete(props),
});
