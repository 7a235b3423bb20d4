/** Validation of CustomResourceDefinitions. It is not in `kinds/` because it needs schemas and CEL. */
import { type Draft, type KubeObject, placeholderWarnings, type ResourceDefinition } from "#api/index.ts";
import type { CustomResourceDefinition } from "#api/types/apiextensions.v1.ts";
import { isKnownFormat } from "../object/formats.ts";
import { someSubschema } from "../schema.ts";
import { validateCrd, validateCrdStatus } from "./validate-definition.ts";

type Rules = Pick<ResourceDefinition, "validateCreate" | "validateUpdate" | "validateStatusUpdate" | "warnings">;

/** Adds an empty spec if it is missing, so that there is an error for each required field. */
const of = (object: KubeObject): Draft<CustomResourceDefinition> =>
  ({ spec: {}, ...object }) as unknown as Draft<CustomResourceDefinition>;

export const crdValidationRules: Rules = {
  validateCreate: (object) => validateCrd(of(object)),
  validateUpdate: (next, old) => validateCrd(of(next), of(old)),
  validateStatusUpdate: (next) => validateCrdStatus(of(next)),
  warnings(next, old) {
    const before = new Set(old ? unknownFormats(of(old)) : []);
    const added = unknownFormats(of(next)).filter((format) => !before.has(format));
    return [
      ...added.map((format) => `unrecognized format ${JSON.stringify(format)}`),
      ...(old ? placeholderWarnings(of(next), of(old)) : []),
    ];
  },
};

function unknownFormats({ spec }: Draft<CustomResourceDefinition>): readonly string[] {
  const found = new Set<string>();
  for (const { schema } of spec.versions) {
    someSubschema(schema?.openAPIV3Schema ?? {}, ({ type, format }) => {
      if (format && !isKnownFormat(type, format)) found.add(format);
      return false;
    });
  }
  return [...found];
}
