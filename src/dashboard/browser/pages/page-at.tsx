/** Maps each route to its page. */
import type { ComponentType } from "preact";
import { lookupTable } from "#lib/base/index.ts";
import type { Resource } from "../../model/resources.ts";
import type { PageName, PageRef } from "../../model/routes.ts";
import { Empty, lazy, Loading, Page } from "../components/basics.tsx";
import { ObjectPage } from "../object/object-page.tsx";
import { discovered, resourceNamed } from "../state/discovery.ts";
import { t } from "../state/preferences.ts";
import { GenericList, Kinds } from "./kinds.tsx";
import { Events, Nodes, Pods } from "./lists.tsx";
import { Overview } from "./overview.tsx";
import { Workloads } from "./workloads.tsx";
import { composition } from "../state/composition.ts";

const pages: Readonly<Record<PageName, ComponentType>> = {
  overview: Overview,
  workloads: Workloads,
  network: lazy(async () => (await import("./network.tsx")).Network),
  dns: lazy(async () => (await import("./dns.tsx")).Dns),
  members: lazy(async () => (await import("./members.tsx")).Members),
  kinds: Kinds,
  deploy: lazy(async () => (await import("./deploy.tsx")).Deploy),
  create: lazy(async () => (await import("../editor/create.tsx")).Create),
};

/** Custom lists by resource name. All other resources use the server-side table. */
const lists = lookupTable<ComponentType<{ readonly resource: Resource }>>({
  pods: Pods,
  nodes: Nodes,
  events: Events,
});

export function PageAt({ pageRef }: { readonly pageRef: PageRef | undefined }) {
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
  const resource = resourceNamed(pageRef.resource);
  if (resource === undefined) {
    return discovered.value ? (
      <Page title={t.notFound}>
        <Empty>{t.noSuchKind(pageRef.resource)}</Empty>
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
      <Empty>{t.noSuchPage}</Empty>
    </Page>
  );
}
