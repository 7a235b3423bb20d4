/** The pages listed in the menu and the search. */
import { known } from "../../model/resources.ts";
import type { PageRef } from "../../model/routes.ts";
import type { IconName } from "../components/icon.tsx";
import { listOf } from "../state/navigation.ts";
import { t } from "../state/preferences.ts";
import type { FeaturePage } from "./feature-page.ts";
import { composition } from "../state/composition.ts";

export interface Destination {
  readonly title: string;
  readonly icon: IconName;
  readonly pageRef: PageRef;
}

export interface MenuSection {
  /** Absent for the first section. */
  readonly heading?: string;
  /** Collapsed unless it contains the current page. */
  readonly isFolded?: boolean;
  readonly destinations: readonly Destination[];
}

export const menu = (): readonly MenuSection[] => [
  {
    destinations: [
      { title: t.overview, icon: "overview", pageRef: { page: "overview" } },
      ...ofFeatures("applications"),
      { title: t.workloads, icon: "workloads", pageRef: { page: "workloads" } },
      { title: t.pods, icon: "pods", pageRef: listOf(known.pods) },
    ],
  },
  {
    heading: t.menuHeadings.traffic,
    destinations: [
      { title: t.network, icon: "network", pageRef: { page: "network" } },
      { title: t.services, icon: "services", pageRef: listOf(known.services) },
      { title: t.ingresses, icon: "ingresses", pageRef: listOf(known.ingresses) },
    ],
  },
  {
    heading: t.menuHeadings.data,
    destinations: [
      { title: t.configMaps, icon: "configMaps", pageRef: listOf(known.configMaps) },
      { title: t.secrets, icon: "secrets", pageRef: listOf(known.secrets) },
      ...ofFeatures("storage"),
    ],
  },
  {
    heading: t.cluster,
    destinations: [
      { title: t.nodes, icon: "nodes", pageRef: listOf(known.nodes) },
      { title: t.events, icon: "events", pageRef: listOf(known.events) },
      ...ofFeatures("cluster"),
    ],
  },
  {
    heading: t.menuHeadings.advanced,
    isFolded: true,
    destinations: [
      { title: t.claims, icon: "storage", pageRef: listOf(known.persistentVolumeClaims) },
      ...ofFeatures("advanced"),
      { title: "DNS", icon: "search", pageRef: { page: "dns" } },
      { title: t.members, icon: "members", pageRef: { page: "members" } },
      { title: t.allKinds, icon: "kinds", pageRef: { page: "kinds" } },
    ],
  },
];

export const menuDestinations = (): readonly Destination[] => menu().flatMap(({ destinations }) => destinations);

export const creations = (): readonly Destination[] => [
  { title: t.deployImage, icon: "deploy", pageRef: { page: "deploy" } },
  ...ofFeatures("create"),
  { title: t.createFromYaml, icon: "create", pageRef: { page: "create" } },
];

const ofFeatures = (section: FeaturePage["section"]): readonly Destination[] =>
  composition.pages
    .filter((each) => each.section === section)
    .map(({ title, icon, pageRef }) => ({ title: title(), icon, pageRef }));
