export { acceptKeyOf, createWebSocket, type WebSocketConnection } from "./connection.ts";
