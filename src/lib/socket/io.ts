export { alpnList } from "./alpn.ts";
export { BufferedWriter } from "./buffered-writer.ts";
export { SocketWriter } from "./socket-writer.ts";
