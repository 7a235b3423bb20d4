export { alpnList } from "./alpn.ts";
export { BufferedWriter } from "./buffered-writer.ts";
export { isIssuedBy } from "./is-issued-by.ts";
export { SocketWriter } from "./socket-writer.ts";
