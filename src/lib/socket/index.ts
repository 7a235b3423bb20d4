export { byteStreamOf } from "./byte-stream-of.ts";
