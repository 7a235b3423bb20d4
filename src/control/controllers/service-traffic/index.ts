export { GuardedDeployments } from "./guarded-deployments.ts";
export { byMeasuredService, indexAutoscalers, measuredService } from "./measured-services.ts";
export { TrafficLog } from "./traffic-log.ts";
