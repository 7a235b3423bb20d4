import type { ComponentType } from "preact";
import type { ProblemCatalog, ProblemObject } from "#api/problems/index.ts";
import type { Application } from "#api/application/index.ts";
import type { Pod } from "#api/types/core.v1.ts";
import type { LogSearchResult } from "../../model/log-lines.ts";
import type { PageRef } from "../../model/routes.ts";
import type { FeaturePage } from "../shell/feature-page.ts";

export interface DeletedObject {
  readonly kind: "PersistentVolumeClaim" | "Namespace";
  readonly name: string;
  readonly namespace?: string | undefined;
}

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
  /** Opens the dialog that brings back a deleted claim or namespace with its files. */
  readonly askToUndelete: (target: DeletedObject) => void;
  /** Returns the newest lines of these pods that contain `word`, from all logs that the cluster has kept. */
  readonly searchLogs: (pods: readonly Pod[], word: string, signal: AbortSignal) => Promise<LogSearchResult>;
}

/** The bundle's entry point must call `setComposition` before it renders the shell. */
export let composition: DashboardComposition;

export function setComposition(chosen: DashboardComposition): void {
  composition = chosen;
}
