import { ingressView } from "./ingress.tsx";
import { routeReportView } from "./route-report.tsx";

const gatewayResources = ["gateways", "httproutes", "grpcroutes", "tlsroutes", "backendtlspolicies"];

export const ingressViews = [
  ["ingresses.networking.k8s.io", ingressView] as const,
  ...gatewayResources.map((plural) => [`${plural}.gateway.networking.k8s.io`, routeReportView] as const),
];
