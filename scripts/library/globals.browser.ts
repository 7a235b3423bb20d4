/** Like `globals.node.ts`, with the globals that browsers lack or restrict. */
export { Buffer } from "node:buffer";
export * from "./globals.node.ts";
export { Request } from "./open-request.ts";
