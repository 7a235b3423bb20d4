export { type GatewayPort, IngressProxy, type IngressOptions } from "./ingress.ts";
export { AccessLog } from "./telemetry/access-log.ts";
export { followTlsChallenge } from "./listener/acme-answers.ts";
export { MeasuredServices } from "./telemetry/measured-services.ts";
export { createDataWatcher } from "./filters/referenced-data.ts";
