export {
  type DecodeOptions,
  type DecodeResult,
  decodeBody,
  decodeParsedObject,
  jsonMediaType,
  protobufMediaType,
  yamlMediaType,
} from "./decode.ts";
export { encodeBody, typeOfObject } from "./encode.ts";
export { encodeProtobufList, encodeProtobufMessage, encodeWatchFrame, wrapInEnvelope } from "./protobuf-write.ts";
export { readCustomObject } from "./read-custom.ts";
export { isInt32, isInt64 } from "./scalars.ts";
export { dumpYaml, parseLocatedYamlDocuments, parseStrictYamlDocuments, parseYamlDocuments } from "./yaml.ts";
