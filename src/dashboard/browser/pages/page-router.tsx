/** Maps each route to its page. */
import type { ComponentType } from "preact";
import { lookupTable } from "#lib/base/index.ts";
import type { Resource } from "../../model/resources.ts";
import type { PageName, PageRef } from "../../model/routes.ts";
import { EmptyState, lazy, Loading, Page } from "../components/basics.tsx";
import { discoveredResources, findResourceByName } from "../state/discovery.ts";
import { t } from "../state/preferences.ts";
import { Overview } from "./overview.tsx";
import { composition } from "../state/composition.ts";

const ObjectPage = lazy(async () => (await import("../object/object-page.tsx")).ObjectPage);
const GenericList = lazy(async () => (await import("./kinds.tsx")).GenericList);

const pages: Readonly<Record<PageName, ComponentType>> = {
  overview: Overview,
  workloads: lazy(async () => (await import("./workloads.tsx")).WorkloadsPage),
  network: lazy(async () => (await import("./network.tsx")).NetworkPage),
  dns: lazy(async () => (await import("./dns.tsx")).DnsPage),
  members: lazy(async () => (await import("./members.tsx")).MembersPage),
  kinds: lazy(async () => (await import("./kinds.tsx")).KindsPage),
  deploy: lazy(async () => (await import("./deploy.tsx")).DeployPage),
  create: lazy(async () => (await import("../editor/create.tsx")).CreateObjectPage),
};

/** Custom lists by resource name. All other resources use the server-side table. */
const lists = lookupTable<ComponentType<{ readonly resource: Resource }>>({
  pods: lazy(async () => (await import("./lists.tsx")).PodsPage),
  nodes: lazy(async () => (await import("./lists.tsx")).NodesPage),
  events: lazy(async () => (await import("./lists.tsx")).EventsPage),
});

export function PageRouter({ pageRef }: { readonly pageRef: PageRef | undefined }) {
  if (pageRef === undefined) return <NoSuchPage />;
  if (pageRef.page === "feature") {
    const page = composition.pages.find(
      (each) => each.pageRef.page === "feature" && each.pageRef.name === pageRef.name,
    );
    if (pageRef.path) return page?.Item ? <page.Item pageRef={pageRef} /> : <NoSuchPage />;
    return page?.Content ? <page.Content /> : <NoSuchPage />;
  }
  if (pageRef.page !== "list" && pageRef.page !== "object") {
    const Named = pages[pageRef.page];
    return <Named />;
  }
  const resource = findResourceByName(pageRef.resource);
  if (resource === undefined) {
    return discoveredResources.value ? (
      <Page title={t.notFound}>
        <EmptyState>{t.noSuchKind(pageRef.resource)}</EmptyState>
      </Page>
    ) : (
      <Loading />
    );
  }
  if (pageRef.page === "object") return <ObjectPage resource={resource} pageRef={pageRef} />;
  const List = Object.hasOwn(lists, pageRef.resource) ? lists[pageRef.resource]! : GenericList;
  return <List resource={resource} />;
}

function NoSuchPage() {
  return (
    <Page title={t.notFound}>
      <EmptyState>{t.noSuchPage}</EmptyState>
    </Page>
  );
}
