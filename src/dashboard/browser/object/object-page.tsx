/** The detail page for an object of any kind. */
import { useRef } from "preact/hooks";
import { type ConditionLike, groupVersion, type KubeObject, labelPairs } from "#api/index.ts";
import { visibleAnnotations } from "../../model/changes.ts";
import { flattenObjectFields } from "../../model/fields.ts";
import { wellKnownResources, type Resource } from "../../model/resources.ts";
import { formatRoute, type ObjectPageRef, type TabName } from "../../model/routes.ts";
import {
  Age,
  Card,
  chips,
  EmptyState,
  DescriptionList,
  ErrorNotice,
  lazy,
  Loading,
  ObjectLink,
  Page,
} from "../components/basics.tsx";
import { Icon } from "../components/icon.tsx";
import { EventList } from "../components/object-tables.tsx";
import { dashboardHost } from "../state/host.ts";
import { type ListSelector, useObjects } from "../state/lists.ts";
import { hrefOf, isViewingHistory, listPageRefOf, route } from "../state/navigation.ts";
import { t } from "../state/preferences.ts";
import { ObjectActions } from "./actions.tsx";
import type { KindViewProps } from "./view.ts";
import { kindViewOf } from "./views.ts";
import { Logs } from "./index.ts";
import { composition } from "../state/composition.ts";
import { permittedTabsOf } from "./tabs.ts";

const Terminal = lazy(() => dashboardHost.loadTerminal());
const Edit = lazy(async () => (await import("../editor/edit.tsx")).EditObjectTab);
const History = lazy(async () => (await import("../editor/history.tsx")).HistoryTab);

export function ObjectPage({ resource, pageRef }: { readonly resource: Resource; readonly pageRef: ObjectPageRef }) {
  const { name, namespace = "" } = pageRef;
  const list = useObjects(resource, { namespace, fieldSelector: `metadata.name=${name.replace(/[\\,=]/g, "\\$&")}` });
  // List items have no apiVersion or kind.
  const object = useTyped(resource, list.items[0]);
  const { Status } = kindViewOf(resource);
  const tabs = permittedTabsOf(resource, namespace).filter(
    (each) => !isViewingHistory.value || (each !== "logs" && each !== "terminal"),
  );
  const tab = tabs.find((each) => each === pageRef.tab) ?? "summary";
  const above = [
    <a href={hrefOf(listPageRefOf(resource))}>{resource.kind}</a>,
    namespace && [
      <Icon name="next" />,
      <a href={formatRoute({ ...route.value, namespace, pageRef: { page: "overview" }, filter: "" })}>{namespace}</a>,
    ],
  ];
  const props = object && { resource, object };
  const actions = props && !isViewingHistory.value && <ObjectActions {...props} />;
  const absence = list.error ? (
    <ErrorNotice error={list.error} />
  ) : list.isComplete ? (
    <EmptyState>{isViewingHistory.value ? t.didNotExist : t.doesNotExist}</EmptyState>
  ) : (
    <Loading />
  );
  return (
    <Page
      title={name}
      above={above}
      beside={props && Status && <Status {...props} />}
      actions={actions}
      isFull={tab !== "summary" && tab !== "monitoring"}
    >
      <nav class="tabs" aria-label={resource.kind}>
        {tabs.map((each) => (
          <a href={hrefOf({ ...pageRef, tab: each })} aria-current={each === tab ? "page" : undefined}>
            {t.tabs[each]}
          </a>
        ))}
      </nav>
      {tab === "history" ? (
        <History resource={resource} pageRef={pageRef} />
      ) : tab === "monitoring" ? (
        <composition.ObjectMonitoring object={{ kind: resource.kind, namespace, name }} />
      ) : tab === "yaml" ? (
        <Edit resource={resource} object={object} absence={absence} />
      ) : props ? (
        <Tab tab={tab} {...props} />
      ) : (
        absence
      )}
    </Page>
  );
}

function useTyped(resource: Resource, item: KubeObject | undefined): KubeObject | undefined {
  const typed = useRef<readonly [KubeObject?, KubeObject?]>([]);
  if (typed.current[0] !== item)
    typed.current = [item, item && { ...item, apiVersion: groupVersion(resource), kind: resource.kind }];
  return typed.current[1];
}

function Tab({ tab, ...props }: KindViewProps & { readonly tab: TabName }) {
  const { Summary = Fields, podsOf } = kindViewOf(props.resource);
  if (tab === "summary")
    return (
      <>
        <Summary {...props} />
        <ObjectEvents {...props} />
        <Common {...props} />
      </>
    );
  const selection = podsOf?.(props.object);
  if (selection === undefined) return <EmptyState>{t.noPods}</EmptyState>;
  return tab === "logs" ? (
    <SelectedLogs name={props.object.metadata.name!} selection={selection} />
  ) : (
    <Terminal selection={selection} />
  );
}

function SelectedLogs({ name, selection }: { readonly name: string; readonly selection: ListSelector }) {
  return <Logs name={name} pods={useObjects(wellKnownResources.pods, selection)} />;
}

const fieldsMax = 40;

/** The fallback summary for kinds without their own view. */
function Fields({ object }: KindViewProps) {
  const fields = flattenObjectFields(object, fieldsMax + 1);
  if (fields.length === 0) return null;
  return (
    <div class="fields">
      <Card title={t.fields} aside={fields.length > fieldsMax && <span class="muted">{t.moreInYaml}</span>}>
        <DescriptionList items={fields.slice(0, fieldsMax)} />
      </Card>
    </div>
  );
}

function ObjectEvents({ resource: { kind }, object: { metadata } }: KindViewProps) {
  // Select by name, because kubelets put their node name in the UID field.
  const fieldSelector = `involvedObject.kind=${kind},involvedObject.name=${metadata.name!.replace(/[\\,=]/g, "\\$&")}`;
  const list = useObjects(wellKnownResources.events, { namespace: metadata.namespace ?? "", fieldSelector });
  return list.items.length > 0 ? (
    <Card title={t.events}>
      <EventList events={list.items} />
    </Card>
  ) : null;
}

function Common({ object }: KindViewProps) {
  const {
    labels,
    ownerReferences = [],
    finalizers = [],
    creationTimestamp,
    deletionTimestamp,
    namespace,
  } = object.metadata;
  const conditions = (object as { status?: { conditions?: unknown } }).status?.conditions;
  return (
    <div class="pair">
      <Card title={t.metadata}>
        <DescriptionList
          items={[
            [t.created, <Age time={creationTimestamp} as={t.ago} />],
            [t.deletion, deletionTimestamp],
            [
              t.owner,
              ownerReferences.map((owner) => (
                <ObjectLink to={{ ...owner, namespace }}>
                  {owner.kind}/{owner.name}
                </ObjectLink>
              )),
            ],
            [t.labels, chips(labelPairs(labels))],
            [
              t.annotations,
              chips(
                labelPairs(visibleAnnotations(object)).map((text) =>
                  text.length > 200 ? `${text.slice(0, 200)}…` : text,
                ),
              ),
            ],
            ["Finalizers", chips(finalizers)],
          ]}
        />
      </Card>
      {Array.isArray(conditions) && conditions.length > 0 && <Conditions conditions={conditions} />}
    </div>
  );
}

/** Conditions are not colored, because whether `True` is good depends on the type. */
function Conditions({ conditions }: { readonly conditions: readonly ConditionLike[] }) {
  return (
    <Card title={t.conditions}>
      <ul class="entries">
        {conditions.map(({ type, status, reason, message, lastTransitionTime }) => (
          <li>
            <div>
              <strong>{type}</strong> <span class="chip">{status}</span>{" "}
              {(message || reason) && <p class="muted">{message || reason}</p>}
            </div>
            <span class="muted">
              <Age time={lastTransitionTime} />
            </span>
          </li>
        ))}
      </ul>
    </Card>
  );
}
