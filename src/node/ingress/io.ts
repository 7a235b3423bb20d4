export { acceptConnections } from "./listener.ts";
