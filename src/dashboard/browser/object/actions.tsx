/** Object actions, as buttons on the object's page and as icons in its list row. */
import { objectPath } from "#api/client/index.ts";
import type { TabName } from "../../model/routes.ts";
import { Button } from "../components/basics.tsx";
import { showConfirmation, runWithToast } from "../components/dialogs.tsx";
import type { IconName } from "../components/icon.tsx";
import { request } from "../state/api.ts";
import { navigateTo, hrefOf, isViewingHistory, listPageRefOf, pageRefOf, route } from "../state/navigation.ts";
import { t } from "../state/preferences.ts";
import type { ObjectAction, KindViewProps } from "./view.ts";
import { kindViewOf } from "./views.ts";
import { tabsOf } from "./tabs.ts";

export function ObjectActions(props: KindViewProps) {
  return (
    <>
      {kindViewOf(props.resource)
        .actionsOf?.(props)
        .map((action) => (
          <Button icon={action.icon} isDisabled={action.isDisabled} onClick={() => runWithToast(action.run())}>
            {action.label}
          </Button>
        ))}
      <Button icon="delete" label={t.delete} onClick={deletion(props).run} />
    </>
  );
}

const tabIcons: Partial<Record<TabName, IconName>> = { logs: "logs", terminal: "terminal", yaml: "yaml" };

/** With `isPartial`, only the object's metadata is available, so kind-specific actions are omitted. */
export function RowActions({ isPartial, ...props }: KindViewProps & { readonly isPartial?: boolean }) {
  if (isViewingHistory.value) return null;
  const pageRef = pageRefOf(props.resource, props.object.metadata);
  const own = isPartial ? [] : (kindViewOf(props.resource).actionsOf?.(props) ?? []);
  return (
    <>
      {tabsOf(props.resource).map(
        (tab) =>
          tabIcons[tab] && (
            <Button look="quiet" icon={tabIcons[tab]} label={t.tabs[tab]} href={hrefOf({ ...pageRef, tab })} />
          ),
      )}
      {[...own, deletion(props)].map(({ icon, label, isDisabled, run }) => (
        <Button look="quiet" icon={icon} label={label} isDisabled={isDisabled} onClick={() => runWithToast(run())} />
      ))}
    </>
  );
}

function deletion({ resource, object: { metadata } }: KindViewProps): ObjectAction {
  const { name = "", namespace, uid } = metadata;
  const act = async () => {
    // The precondition protects a newer object with the same name.
    const body = { preconditions: { uid }, propagationPolicy: "Background" };
    await request(objectPath(resource, { name, namespace }), { method: "DELETE", body });
    const { pageRef } = route.peek();
    if (pageRef?.page === "object" && pageRef.name === name) navigateTo(hrefOf(listPageRefOf(resource)));
    return t.deleted(name);
  };
  const title = t.deletePrompt(resource.kind, name);
  return {
    icon: "delete",
    label: t.delete,
    run: () => showConfirmation({ title, text: t.deleteWarning, verb: t.delete, isDangerous: true, act }),
  };
}
