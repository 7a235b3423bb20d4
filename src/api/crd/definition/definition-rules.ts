/** Validation of CustomResourceDefinitions. It is not in `kinds/` because it needs schemas and CEL. */
import { type KubeObject, placeholderWarnings, type ResourceDefinition } from "#api/index.ts";
import type { CustomResourceDefinition } from "#api/types/apiextensions.v1.ts";
import { isKnownFormat } from "../object/formats.ts";
import { hasSchema } from "../schema.ts";
import { validateDefinition, validateDefinitionStatus } from "./validate-definition.ts";

type Rules = Pick<ResourceDefinition, "validateCreate" | "validateUpdate" | "validateStatusUpdate" | "warnings">;

/** Adds an empty spec if it is missing, so that there is an error for each required field. */
const of = (object: KubeObject): CustomResourceDefinition =>
  ({ spec: {}, ...object }) as unknown as CustomResourceDefinition;

export const definitionRules: Rules = {
  validateCreate: (object) => validateDefinition(of(object)),
  validateUpdate: (next, old) => validateDefinition(of(next), of(old)),
  validateStatusUpdate: (next) => validateDefinitionStatus(of(next)),
  warnings(next, old) {
    const before = new Set(old ? unknownFormats(of(old)) : []);
    const added = unknownFormats(of(next)).filter((format) => !before.has(format));
    return [
      ...added.map((format) => `unrecognized format ${JSON.stringify(format)}`),
      ...(old ? placeholderWarnings(of(next), of(old)) : []),
    ];
  },
};

function unknownFormats({ spec }: CustomResourceDefinition): readonly string[] {
  const found = new Set<string>();
  for (const { schema } of spec.versions) {
    hasSchema(schema?.openAPIV3Schema ?? {}, ({ type, format }) => {
      if (format && !isKnownFormat(type, format)) found.add(format);
      return false;
    });
  }
  return [...found];
}
