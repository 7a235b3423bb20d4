import { defineScalarTag, dump, DUMP_SCHEMA, NOT_RESOLVED } from "js-yaml";
import { resolvePlainScalar } from "./scalars.ts";

export interface YamlStyle {
  readonly sortsKeys: boolean;
  readonly indentsLists: boolean;
}

/** Writes no aliases and folds no lines. Quotes each string that YAML 1.1, YAML 1.2 or go-yaml would misread. */
export function formatYaml(value: unknown, { sortsKeys, indentsLists }: YamlStyle): string {
  return dump(value, {
    schema,
    noRefs: true,
    skipInvalid: true,
    sortKeys: sortsKeys,
    seqNoIndent: !indentsLists,
    quoteStyle: "double",
    lineWidth: -1,
    // The input has passed its limits already, and without aliases the output grows only with the input.
    maxDepth: Infinity,
    maxOutputLength: Infinity,
  });
}

const intTag = DUMP_SCHEMA.tags.find(({ tagName }) => tagName === "tag:yaml.org,2002:int")!;

const schema = DUMP_SCHEMA.withTags(
  { ...intTag, identify: (value: unknown) => typeof value === "bigint" || intTag.identify(value) },
  // js-yaml quotes the strings that any tag resolves.
  defineScalarTag("!go-number", {
    implicit: true,
    implicitFirstChars: [..."-+.0123456789"],
    resolve: (text) => (resolvePlainScalar(text, "v2") === text ? NOT_RESOLVED : 0),
    identify: () => false,
  }),
);
