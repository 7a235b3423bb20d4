export { createDataplanes, probeNftables } from "./create-dataplane.ts";
export type { DataplaneOptions, ProxyMode } from "./create-dataplane.ts";
export { HealthCheckPorts } from "./health-checks.ts";
export { NftPacketCounters } from "./packet-counters.ts";
export { releasePorts } from "./release-ports.ts";
export { raiseConntrackSettings, restoreConntrackSettings } from "./conntrack-settings.ts";
