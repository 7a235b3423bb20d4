export { createDataplanes, probeNftables } from "./dataplanes/create-dataplane.ts";
export type { DataplaneOptions, ProxyMode } from "./dataplanes/create-dataplane.ts";
export { HealthCheckPorts } from "./health-check-ports.ts";
export { NftPacketCounters } from "./dataplanes/packet-counters.ts";
export { releasePorts } from "./dataplanes/release-ports.ts";
export { raiseConntrackSettings, restoreConntrackSettings } from "./dataplanes/conntrack-settings.ts";
