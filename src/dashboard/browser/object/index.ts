/** The parts of an object's page that features reuse. */
import { lazy } from "../components/basics.tsx";

export { UsageCharts } from "../components/usage.tsx";
export { runNowAction } from "./workload-actions.ts";
export { HostLink, loadBalancerAddressesOf } from "./service.tsx";
export { ObjectProblems } from "./shared.tsx";
export { awaitRollout, changeObject } from "./writes.ts";
export type { ObjectAction, KindView, KindViewProps } from "./view.ts";

export const Logs = lazy(async () => (await import("./logs.tsx")).Logs);
