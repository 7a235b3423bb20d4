export type { ApiClient, PlaygroundApiBridge } from "./playground-api-bridge.ts";
export type { NodeModel, OwnerModel, ClusterDiagram, PodModel, RouteModel, ServiceModel } from "./diagram.ts";
export { type DiagramAction, type PlaygroundEngine, type SessionListener, PlaygroundSession } from "./session.ts";
export type { SlowMotionStep, SlowMotionSteps } from "./slow-motion.ts";
export type { ShareOmission } from "./user-objects.ts";
