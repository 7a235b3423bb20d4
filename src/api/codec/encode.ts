/** Encodes objects as bodies, in the encodings that decode.ts reads. */
import { badRequest } from "../meta/status.ts";
import type { StructType } from "../schema/index.ts";
import { typeOfKind } from "../schema/index.ts";
import { declaredKindOf, jsonMediaType, protobufMediaType, yamlMediaType } from "./decode.ts";
import { encodeProtobuf } from "./protobuf-write.ts";
import { dumpYaml } from "./yaml.ts";

/** `mediaType` is one of `supportedMediaTypes`. Only built-in kinds have a protobuf encoding. */
export function encodeBody(object: object, mediaType: string): Uint8Array {
  switch (mediaType) {
    case protobufMediaType:
      return encodeProtobuf(object, mustType(object));
    case yamlMediaType:
      return new TextEncoder().encode(dumpYaml(object));
    case jsonMediaType:
      return new TextEncoder().encode(JSON.stringify(object));
    default:
      throw badRequest(`no encoding for ${mediaType}`);
  }
}

function mustType(object: object): StructType {
  const type = typeOfObject(object);
  if (!type) throw badRequest("no protobuf encoding for this kind");
  return type;
}

/** Returns undefined if the kind is not built in. */
export function typeOfObject(object: object): StructType | undefined {
  const given = declaredKindOf(object as Record<string, unknown>);
  return given && typeOfKind(given);
}
