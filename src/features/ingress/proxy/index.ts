export { type GatewayPort, IngressProxy, type IngressOptions, type IngressVersion } from "./ingress.ts";
export { AccessLog } from "./telemetry/access-log.ts";
export { watchTlsAlpnChallenge } from "./listener/acme-answers.ts";
export { ServiceTrafficMeter } from "./telemetry/service-traffic-meter.ts";
export { createReferencedDataWatcher } from "./filters/referenced-data.ts";
