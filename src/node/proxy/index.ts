export { ConnectionMeter } from "./connection-meter.ts";
export type { Dataplane } from "./dataplane.ts";
export { type Backend, endpointsOfPort, type Frontend, findServicePort } from "./plan.ts";
export { createProxy, serviceKeysOfSlice } from "./proxy.ts";
export type { Proxy, ProxyOptions, ProxyStats } from "./proxy.ts";
export { respondWithStatus } from "./status.ts";
export { PortConflicts } from "./port-conflicts.ts";
export { TrafficReporter } from "./traffic-reporter.ts";
export { EndpointPicker } from "./rules/sessions.ts";
