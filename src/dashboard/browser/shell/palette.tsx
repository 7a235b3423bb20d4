/** The command palette, which searches pages, kinds, namespaces and objects. */
import { useLayoutEffect, useMemo, useState } from "preact/hooks";
import { wellKnownResources, type Resource } from "../../model/resources.ts";
import { formatRoute, type PageRef, type TabName } from "../../model/routes.ts";
import { bestMatches, parsePaletteQuery, type Searchable } from "../../model/search.ts";
import { EmptyState } from "../components/basics.tsx";
import { Modal } from "../components/dialogs.tsx";
import { Icon, type IconName } from "../components/icon.tsx";
import { tabsOf } from "../object/tabs.ts";
import { listableResources } from "../state/discovery.ts";
import { useObjects } from "../state/lists.ts";
import { navigateTo, hrefOf, listPageRefOf, pageRefOf, route } from "../state/navigation.ts";
import { t } from "../state/preferences.ts";
import { createMenuItems, navigationItems } from "./destinations.ts";

interface Entry extends Searchable {
  readonly icon: IconName;
  readonly note: string;
  readonly href: () => string;
}

/** Secrets are omitted, so that a search does not download them. */
const searched: readonly (readonly [Resource, IconName])[] = [
  ...[
    wellKnownResources.deployments,
    wellKnownResources.statefulSets,
    wellKnownResources.daemonSets,
    wellKnownResources.cronJobs,
    wellKnownResources.jobs,
  ].map((each) => [each, "workloads"] as const),
  [wellKnownResources.services, "services"],
  [wellKnownResources.ingresses, "ingresses"],
  [wellKnownResources.nodes, "nodes"],
  [wellKnownResources.configMaps, "configMaps"],
  [wellKnownResources.persistentVolumeClaims, "storage"],
  [wellKnownResources.pods, "pods"],
];

const resultsMax = 30;

export function CommandPalette({ onClose }: { readonly onClose: () => void }) {
  const [text, setText] = useState("");
  const [chosen, setChosen] = useState(0);
  const { query, tab } = parsePaletteQuery(text);
  const entries = useEntries(tab);
  const results = useMemo(() => bestMatches(entries, query, resultsMax), [entries, query]);
  const index = Math.min(chosen, results.length - 1);
  useLayoutEffect(() => document.getElementById(`result-${index}`)?.scrollIntoView({ block: "nearest" }), [index]);
  const open = (entry: Entry | undefined) => {
    if (entry === undefined) return;
    onClose();
    navigateTo(entry.href());
  };
  const onKeyDown = (event: KeyboardEvent) => {
    const move = { ArrowDown: 1, ArrowUp: -1, Enter: 0 }[event.key];
    // Enter also commits an IME composition, such as a Korean syllable.
    if (move === undefined || event.isComposing) return;
    event.preventDefault();
    if (move === 0) open(results[index]);
    else setChosen((index + move + results.length) % Math.max(1, results.length));
  };
  return (
    <Modal label={t.search} look="palette" onClose={onClose}>
      <div class="palette-input">
        <Icon name="search" />
        <input
          role="combobox"
          aria-label={t.search}
          aria-expanded={results.length > 0}
          aria-controls="results"
          aria-activedescendant={index >= 0 ? `result-${index}` : undefined}
          placeholder={t.searchHint}
          spellcheck={false}
          autocomplete="off"
          value={text}
          onKeyDown={onKeyDown}
          onInput={({ currentTarget }) => {
            setText(currentTarget.value);
            setChosen(0);
          }}
        />
      </div>
      <div id="results" role="listbox" aria-label={t.results} hidden={results.length === 0}>
        {results.map((entry, at) => (
          <div
            id={`result-${at}`}
            role="option"
            aria-selected={at === index}
            onClick={() => open(entry)}
            onPointerMove={() => setChosen(at)}
          >
            <Icon name={entry.icon} />
            <span>{entry.title}</span>
            <span class="muted">{entry.note}</span>
          </div>
        ))}
      </div>
      {results.length === 0 && <EmptyState>{t.nothingFound}</EmptyState>}
      <p class="palette-foot">
        {t.searchVerbs}{" "}
        {["logs", "exec", "edit", "history"].map((verb) => (
          <kbd>{verb}</kbd>
        ))}
      </p>
    </Modal>
  );
}

/** If `tab` is given, returns only the objects that have that tab. */
function useEntries(tab: TabName | undefined): readonly Entry[] {
  const lists = searched.map(([resource]) => useObjects(resource).items);
  const namespaces = useObjects(wellKnownResources.namespaces).items;
  const kinds = listableResources();
  return useMemo(() => {
    const objects = searched.flatMap(([resource, icon], at) =>
      tab && !tabsOf(resource).includes(tab)
        ? []
        : lists[at]!.map(({ metadata }): Entry => {
            const note = [resource.kind, metadata.namespace].filter(Boolean).join(" · ");
            return {
              title: metadata.name!,
              icon,
              note,
              keywords: note,
              href: () => hrefOf({ ...pageRefOf(resource, metadata), tab }),
            };
          }),
    );
    if (tab) return objects;
    const to = (pageRef: PageRef) => () => hrefOf(pageRef);
    return [
      ...[...navigationItems(), ...createMenuItems()].map(({ title, icon, pageRef }) => ({
        title,
        icon,
        note: "",
        keywords: Object.values(pageRef).join(" "),
        href: to(pageRef),
      })),
      ...objects,
      ...namespaces.map(({ metadata: { name = "" } }): Entry => ({
        title: name,
        icon: "kinds",
        note: t.namespace,
        keywords: "namespace",
        href: () => formatRoute({ ...route.value, pageRef: { page: "overview" }, namespace: name, filter: "" }),
      })),
      ...kinds.map((each): Entry => ({
        title: each.plural,
        icon: "kinds",
        note: each.group,
        keywords: each.shortNames.join(" "),
        href: to(listPageRefOf(each)),
      })),
    ];
  }, [tab, kinds.length, namespaces, ...lists]);
}
