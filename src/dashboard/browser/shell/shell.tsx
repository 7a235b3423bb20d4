/** The layout around every page: the menu, the top bar and the global keyboard shortcuts. */
import type { ComponentChildren } from "preact";
import { useEffect, useErrorBoundary, useLayoutEffect, useRef, useState } from "preact/hooks";
import { wellKnownResources } from "../../model/resources.ts";
import { formatRoute, isNamespace, type PageRef } from "../../model/routes.ts";
import { formatDateTime, Button, ErrorNotice, Notice, type ChildrenProps, Select } from "../components/basics.tsx";
import { ToastList, ConfirmationHost } from "../components/dialogs.tsx";
import { Icon, Logo } from "../components/icon.tsx";
import { PageRouter } from "../pages/page-router.tsx";
import { outage } from "../state/connection.ts";
import { discover } from "../state/discovery.ts";
import { isStale, useObjects } from "../state/lists.ts";
import { replaceRoute, navigateTo, hrefOf, isViewingHistory, namespace, route } from "../state/navigation.ts";
import { deployPermission } from "../state/permissions.ts";
import { t } from "../state/preferences.ts";
import { mayCreate, type NavigationItem, menuSections } from "./destinations.ts";
import { CommandPalette } from "./palette.tsx";
import { HistoryTimeline } from "./history-timeline.tsx";

/** `account` is the menu footer. */
export function Shell({ account }: { readonly account?: ComponentChildren }) {
  const { pageRef } = route.value;
  const page = pageKey(pageRef);
  const [isSearching, setSearching] = useState(false);
  const [isMenuOpen, setMenuOpen] = useState(false);
  const [wantsTime, setWantsTime] = useState(false);
  const hasTimeBar = wantsTime || isViewingHistory.value;
  const closeTimeBar = () => {
    setWantsTime(false);
    replaceRoute({ at: "" });
  };
  const main = useRef<HTMLElement>(null);
  const shownPage = useRef(page);
  useEffect(() => void discover(), []);
  useKeys(() => setSearching(true));
  // After navigation, move focus to the top of the page, as a page load would.
  useLayoutEffect(() => {
    if (shownPage.current === page) return;
    shownPage.current = page;
    setMenuOpen(false);
    main.current!.scrollTop = 0;
    main.current!.focus();
  }, [page]);
  return (
    <div class={`shell ${isMenuOpen ? "with-menu" : ""}`}>
      <header class="top">
        <a
          class="skip button"
          href="#main"
          onClick={(event) => {
            event.preventDefault();
            main.current!.focus();
          }}
        >
          {t.skipToContent}
        </a>
        <span class="on-phone">
          <Button
            look="quiet"
            icon="menu"
            label={t.menu}
            isPressed={isMenuOpen}
            onClick={() => setMenuOpen(!isMenuOpen)}
          />
        </span>
        <a class="brand" href={hrefOf({ page: "overview" })}>
          <Logo />
          kubun
        </a>
        <NamespaceChoice />
        <button type="button" class="button search" aria-keyshortcuts="Control+K" onClick={() => setSearching(true)}>
          <Icon name="search" />
          <span class="wordy">{t.search}</span>
          <kbd aria-hidden="true">Ctrl K</kbd>
        </button>
        <Button icon="history" isPressed={hasTimeBar} onClick={hasTimeBar ? closeTimeBar : () => setWantsTime(true)}>
          <span class="wordy">{t.lookBack}</span>
        </Button>
        {mayCreate() && (
          <Button icon="create" href={hrefOf({ page: "create" })}>
            <span class="wordy">YAML</span>
          </Button>
        )}
        <Button icon="deploy" look="primary" needs={deployPermission()} href={hrefOf({ page: "deploy" })}>
          <span class="wordy">{t.deploy}</span>
        </Button>
      </header>
      <Menu>{account}</Menu>
      {hasTimeBar && <HistoryTimeline onClose={closeTimeBar} />}
      <main id="main" ref={main} tabIndex={-1} class={isStale.value ? "stale" : undefined}>
        <StalenessNotice />
        <Guarded key={page}>
          <PageRouter pageRef={pageRef} />
        </Guarded>
      </main>
      {isSearching && <CommandPalette onClose={() => setSearching(false)} />}
      <ConfirmationHost />
      <ToastList />
    </div>
  );
}

function StalenessNotice() {
  if (!outage.value) return isStale.value ? <Notice tone="busy">{t.interrupted}</Notice> : null;
  return <Notice tone="bad">{t.outages[outage.value.type](formatDateTime(outage.value.sinceMs))}</Notice>;
}

/** All tabs of a page have the same key. */
function pageKey(pageRef: PageRef | undefined): string {
  const withoutTab = pageRef && "tab" in pageRef ? { ...pageRef, tab: "summary" as const } : pageRef;
  return pageRef ? formatRoute({ pageRef: withoutTab, namespace: "", at: "", filter: "" }) : "";
}

/** An error boundary, so that the menu stays usable if an object breaks its page. */
function Guarded({ children }: ChildrenProps) {
  const [error] = useErrorBoundary((thrown) => reportError(thrown));
  return error ? <ErrorNotice error={String(error)} /> : <>{children}</>;
}

function useKeys(search: () => void): void {
  useEffect(() => {
    const onKeyDown = (event: KeyboardEvent) => {
      const isTyping = (event.target as Element).closest("input, textarea, select, [contenteditable]") !== null;
      const isSearch = event.key === "k" && (event.ctrlKey || event.metaKey);
      if (event.defaultPrevented || !(isSearch || (event.key === "/" && !isTyping))) return;
      event.preventDefault();
      const filter = isSearch ? null : document.querySelector<HTMLInputElement>("[data-filter]");
      if (filter) filter.focus();
      else search();
    };
    addEventListener("keydown", onKeyDown);
    return () => removeEventListener("keydown", onKeyDown);
  }, []);
}

function Menu({ children }: ChildrenProps) {
  const { pageRef } = route.value;
  const section = pageKey(sectionOf(pageRef));
  const isCurrent = (destination: NavigationItem) => pageKey(destination.pageRef) === section;
  return (
    <nav class="menu" aria-label={t.menu}>
      {menuSections().map(({ heading, isFolded, destinations }) => {
        const links = (
          <ul aria-label={heading}>
            {destinations.map((each) => (
              <li>
                <a href={hrefOf(each.pageRef)} aria-current={isCurrent(each) ? "page" : undefined}>
                  <Icon name={each.icon} />
                  {each.title}
                </a>
              </li>
            ))}
          </ul>
        );
        return isFolded ? (
          <details open={destinations.some(isCurrent)}>
            <summary class="menu-heading">
              {heading}
              <Icon name="next" />
            </summary>
            {links}
          </details>
        ) : (
          <div>
            {heading && <p class="menu-heading">{heading}</p>}
            {links}
          </div>
        );
      })}
      {children}
    </nav>
  );
}

function sectionOf(pageRef: PageRef | undefined): PageRef | undefined {
  if (pageRef?.page === "feature") return { page: "feature", name: pageRef.name };
  if (pageRef?.page !== "object") return pageRef;
  return /\.(apps|batch)$/.test(pageRef.resource)
    ? { page: "workloads" }
    : { page: "list", resource: pageRef.resource };
}

/** Falls back to a text input for users who may not list namespaces. */
function NamespaceChoice() {
  const { items, error } = useObjects(wellKnownResources.namespaces);
  const choose = (chosen: string) => {
    const { pageRef } = route.value;
    navigateTo(
      formatRoute({
        ...route.value,
        namespace: chosen,
        pageRef: sectionOf(pageRef),
      }),
    );
  };
  if (error && items.length === 0) {
    const onChange = ({ currentTarget }: Event) => {
      const text = (currentTarget as HTMLInputElement).value.trim();
      if (text === "" || isNamespace(text)) choose(text);
    };
    return (
      <input
        key={namespace.value}
        class="namespace"
        aria-label={t.namespace}
        placeholder={t.namespace}
        defaultValue={namespace.value}
        onChange={onChange}
      />
    );
  }
  const names = new Set(["", namespace.value, ...items.map(({ metadata }) => metadata.name)].sort());
  const options = [...names].map((name) => [name, name || t.allNamespaces] as const);
  return <Select label={t.namespace} value={namespace.value} options={options} onChange={choose} />;
}
