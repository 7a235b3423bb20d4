export { GuardedDeployments } from "./guarded-deployments.ts";
export { byMeasuredService, indexAutoscalers, measuredService, measuredServices } from "./measured-services.ts";
export { TrafficLog } from "./traffic-log.ts";
