/** Labels, annotations, ports and users that are specific to kubun and shared by several components. */
export * from "./cluster-identity.ts";
export * from "./component-users.ts";
export * from "./credentials.ts";
export * from "./dns-policies.ts";
export * from "./feature-names.ts";
export * from "./third-party-keys.ts";
export * from "./heartbeats.ts";
export * from "./metrics-components.ts";
export * from "./node-health.ts";
export * from "./node-shutdown.ts";
export * from "./nodes.ts";
export * from "./pod-causes.ts";
export * from "./pod-paths.ts";
export * from "./ports.ts";
export * from "./server-paths.ts";
export * from "./sites.ts";
export * from "./users.ts";
