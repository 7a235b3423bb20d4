export type { ApiClient, ApiService } from "./api-service.ts";
export type { NodeFigure, OwnerFigure, ClusterDiagram, PodFigure, RouteFigure, ServiceFigure } from "./picture.ts";
export { type DiagramAction, type PlaygroundEngine, type SessionListener, PlaygroundSession } from "./session.ts";
export type { SlowMotionStep, SlowMotionSteps } from "./slow-motion.ts";
