/** The pages listed in the menu and the search. */
import { wellKnownResources } from "../../model/resources.ts";
import type { PageRef } from "../../model/routes.ts";
import type { IconName } from "../components/icon.tsx";
import { findResourceByName } from "../state/discovery.ts";
import { listPageRefOf, namespace } from "../state/navigation.ts";
import { kubunPermission, mayDo, type Permission, permissionFor } from "../state/permissions.ts";
import { t } from "../state/preferences.ts";
import type { FeaturePage } from "./feature-page.ts";
import { composition } from "../state/composition.ts";

export interface NavigationItem {
  readonly title: string;
  readonly icon: IconName;
  readonly pageRef: PageRef;
  /** Defaults to listing the resource, for a list. */
  readonly needs?: Permission | undefined;
}

export interface MenuSection {
  /** Absent for the first section. */
  readonly heading?: string;
  /** Collapsed unless it contains the current page. */
  readonly isFolded?: boolean;
  readonly destinations: readonly NavigationItem[];
}

export const menuSections = (): readonly MenuSection[] =>
  allSections().map((section) => ({ ...section, destinations: section.destinations.filter(isOffered) }));

/** Without a chosen namespace, a refusal does not tell whether the user may list the resource in one. */
function isOffered({ pageRef, needs }: NavigationItem): boolean {
  if (needs) return mayDo(needs) !== false;
  const resource = pageRef.page === "list" ? findResourceByName(pageRef.resource) : undefined;
  if (resource === undefined || (resource.namespaced && namespace.value === "")) return true;
  return mayDo(permissionFor("list", resource, { namespace: namespace.value })) !== false;
}

/** Checks two common kinds, because the server cannot say whether the user may create any kind at all. */
export const mayCreate = (): boolean =>
  [wellKnownResources.configMaps, wellKnownResources.deployments].some((resource) =>
    mayDo(permissionFor("create", resource, { namespace: namespace.value })),
  );

const allSections = (): readonly MenuSection[] => [
  {
    destinations: [
      { title: t.overview, icon: "overview", pageRef: { page: "overview" } },
      ...ofFeatures("applications"),
      { title: t.workloads, icon: "workloads", pageRef: { page: "workloads" } },
      { title: t.pods, icon: "pods", pageRef: listPageRefOf(wellKnownResources.pods) },
    ],
  },
  {
    heading: t.menuHeadings.traffic,
    destinations: [
      { title: t.network, icon: "network", pageRef: { page: "network" } },
      { title: t.services, icon: "services", pageRef: listPageRefOf(wellKnownResources.services) },
      { title: t.ingresses, icon: "ingresses", pageRef: listPageRefOf(wellKnownResources.ingresses) },
    ],
  },
  {
    heading: t.menuHeadings.data,
    destinations: [
      { title: t.configMaps, icon: "configMaps", pageRef: listPageRefOf(wellKnownResources.configMaps) },
      { title: t.secrets, icon: "secrets", pageRef: listPageRefOf(wellKnownResources.secrets) },
      ...ofFeatures("storage"),
    ],
  },
  {
    heading: t.cluster,
    destinations: [
      { title: t.nodes, icon: "nodes", pageRef: listPageRefOf(wellKnownResources.nodes) },
      { title: t.events, icon: "events", pageRef: listPageRefOf(wellKnownResources.events) },
      ...ofFeatures("cluster"),
    ],
  },
  {
    heading: t.menuHeadings.advanced,
    isFolded: true,
    destinations: [
      { title: t.claims, icon: "storage", pageRef: listPageRefOf(wellKnownResources.persistentVolumeClaims) },
      ...ofFeatures("advanced"),
      { title: "DNS", icon: "search", pageRef: { page: "dns" }, needs: kubunPermission("list", "dnsconfigs") },
      {
        title: t.members,
        icon: "members",
        pageRef: { page: "members" },
        needs: { verb: "get", path: "/kubun/v1/members" },
      },
      { title: t.allKinds, icon: "kinds", pageRef: { page: "kinds" } },
    ],
  },
];

export const navigationItems = (): readonly NavigationItem[] =>
  menuSections().flatMap(({ destinations }) => destinations);

export function createMenuItems(): readonly NavigationItem[] {
  if (!mayCreate()) return [];
  return [
    { title: t.deployImage, icon: "deploy", pageRef: { page: "deploy" } },
    ...ofFeatures("create"),
    { title: t.createFromYaml, icon: "create", pageRef: { page: "create" } },
  ];
}

const ofFeatures = (section: FeaturePage["section"]): readonly NavigationItem[] =>
  composition.pages
    .filter((each) => each.section === section)
    .map(({ title, icon, pageRef, needs }) => ({ title: title(), icon, pageRef, needs }));
