export { GuardedDeployments } from "./guarded-deployments.ts";
export {
  byMetricTargetService,
  indexAutoscalers,
  metricTargetService,
  metricTargetServices,
} from "./measured-services.ts";
export { ServiceTrafficHistory } from "./service-traffic-history.ts";
