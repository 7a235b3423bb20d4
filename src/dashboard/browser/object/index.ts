/** The parts of an object's page that features reuse. */
import { lazy } from "../components/basics.tsx";

export { UsageCharts } from "../components/usage.tsx";
export { askUndo } from "./rollback.ts";
export { HostLink, outerAddresses } from "./service.tsx";
export { change, OwnProblems } from "./shared.tsx";
export type { Action, View, ViewProps } from "./view.ts";

export const Logs = lazy(async () => (await import("./logs.tsx")).Logs);
