/**
 * The dashboard runs on a node (`node-host.ts`) and inside the playground. This interface holds everything that
 * differs.
 */
import type { ComponentType } from "preact";
import type { Pod } from "#api/types/core.v1.ts";
import type { PodExplanation } from "#control/scheduler/index.ts";
import type { ListSelector } from "../../model/selection.ts";

export interface DashboardHost {
  /** Rejects with TypeError on a network failure. */
  fetch(path: string, init: RequestInit): Promise<Response>;
  /** Rejects with a SocketError if the socket never opens. */
  runSocket(path: string, options: SocketOptions): Promise<void>;
  readonly address: BrowserHistory;
  /** Base URL of the documentation, with a trailing slash. The playground has none. */
  readonly documentationUrl?: string;
  explainPod(pod: Pod, ended: AbortSignal): Promise<PodExplanation>;
  loadTerminal(): Promise<ComponentType<{ readonly selection: ListSelector }>>;
}

export interface BrowserHistory {
  current(): URL;
  push(href: string): void;
  replace(href: string): void;
}

export interface SocketOptions {
  readonly protocol: string;
  readonly signal: AbortSignal;
  readonly onOpen?: (send: (message: Uint8Array<ArrayBuffer>) => void) => void;
  readonly onMessage: (message: string | ArrayBuffer) => void;
}

/** The bundle's entry point must call `setDashboardHost` before rendering. */
export let dashboardHost: DashboardHost;

export function setDashboardHost(chosen: DashboardHost): void {
  dashboardHost = chosen;
}
