import type { ComponentType } from "preact";
import type { ProblemCatalog, ProblemObject } from "#api/problems/index.ts";
import type { Application } from "#api/application/index.ts";
import type { PageRef } from "../../model/routes.ts";
import type { FeaturePage } from "../shell/feature-page.ts";

/** What features add to the dashboard. Their texts are passed to `initLanguage`. */
export interface DashboardComposition {
  /** In menu order. */
  readonly pages: readonly FeaturePage[];
  /** The `View` of each resource, by its name, such as `ingresses.networking.k8s.io`. */
  readonly views: ReadonlyMap<string, unknown>;
  readonly problemCatalog: ProblemCatalog;
  /** The Monitoring tab of a workload or a node, which need not exist any longer. */
  readonly ObjectMonitoring: ComponentType<{ readonly object: ProblemObject }>;
  /** Shown on the overview, below the current problems. */
  readonly RecentProblems: ComponentType;
  /** Submits the deploy form, and returns the page that shows the outcome. */
  readonly deployApplication: (application: Application, namespace: string) => Promise<PageRef>;
}

/** The bundle's entry point must call `setComposition` before it renders the shell. */
export let composition: DashboardComposition;

export function setComposition(chosen: DashboardComposition): void {
  composition = chosen;
}
