import type { ComponentType } from "preact";
import type { FeaturePageRef, PageRef } from "../../model/routes.ts";
import type { IconName } from "../components/icon.tsx";
import type { Permission } from "../state/permissions.ts";

/** A page that a feature adds to the menu and to the search. */
export interface FeaturePage {
  readonly pageRef: PageRef;
  /** Menu section. Pages in `create` appear only in the search. */
  readonly section: "applications" | "storage" | "cluster" | "advanced" | "create";
  /** A function, because the user can switch the language. */
  readonly title: () => string;
  readonly icon: IconName;
  /** The menu omits the page for a user without this permission. */
  readonly needs?: Permission;
  /** Absent if `pageRef` is a resource list, which the dashboard renders itself. */
  readonly Content?: ComponentType;
  /** Renders the URLs below the page. */
  readonly Item?: ComponentType<{ readonly pageRef: FeaturePageRef }>;
}
