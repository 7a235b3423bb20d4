export * from "./failed-requests.ts";
export * from "./logs.ts";
export * from "./metrics.ts";
export * from "./query.ts";
export * from "./timeline.ts";
export * from "./route-errors.ts";
