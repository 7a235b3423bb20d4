/** The routes that kubun adds to the kubelet API, for the kubelet and its callers. Features declare more of them. */
export * from "./call.ts";
export * from "./route.ts";
export * from "./routes.ts";
