export { ProtoError, WireReader } from "./wire-reader.ts";
export { FIXED64, LENGTH, VARINT } from "./wire-types.ts";
export { WireWriter } from "./wire-writer.ts";
