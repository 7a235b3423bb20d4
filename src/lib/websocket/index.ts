export { acceptKeyOf, createWebSocket, type WebSocketConnection } from "./connection.ts";
export { encodeFrame } from "./frames.ts";
