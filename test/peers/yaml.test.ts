/** Compares kubun's YAML with sigs.k8s.io/yaml on generated documents. */
import { describe, expect, test } from "bun:test";
import * as fc from "fast-check";
import { dumpYaml, parseYaml } from "#api/codec/yaml.ts";
import { errorMessage, parseJson } from "#lib/base/index.ts";
import { builtGoBinary } from "#scripts/go-binaries.ts";
import { cannotRun } from "../support/skip.ts";

const binary = builtGoBinary("yaml-reader");

type Result = { readonly value: unknown } | { readonly error: string };

function readWithGo(documents: readonly string[]): readonly Result[] {
  const stdin = Buffer.from(documents.map((document) => JSON.stringify(document)).join("\n"));
  const lines = Bun.spawnSync([binary!], { stdin }).stdout.toString().trimEnd().split("\n");
  // The second pass turns -0 into 0.
  return lines.map((line) => parseJson(JSON.stringify(parseJson(line))) as Result);
}

function readWithKubun(document: string): Result {
  try {
    return { value: parseJson(JSON.stringify(parseYaml(document).value)) };
  } catch (error) {
    return { error: errorMessage(error) };
  }
}

const joined = (units: readonly string[]) => fc.string({ unit: fc.constantFrom(...units), maxLength: 8 });
const spaces = [" ", "\t", "\n", "\n  ", "\n    ", "\r\n  "];
const syntax = joined([
  ...spaces,
  ..."a-[]{},\"'|#:\\",
  "b: ",
  "- ",
  "? ",
  ">-",
  "|+",
  "|2",
  "&x ",
  "*x",
  "!t ",
  "<<: ",
]);
const literals = joined([..."0018_.-+eExXoOf:~y", "0b1", "99999999", "inf", "No"]);

/** Both are listed in docs/reference/differences.md. */
const hasTaggedEmptyKey = (text: string): boolean => /!t (&x|\s)*:/.test(text);
const hasSecondDocument = (text: string): boolean => text.includes("\n---");

describe.skipIf(cannotRun(!binary && "yaml-reader is not built"))("sigs.k8s.io/yaml", () => {
  test.each([
    ["syntax", syntax],
    ["literals", literals],
  ])("parses documents with random %s to the same values as kubun", async (_, values) => {
    const comparable = values.filter((value) => !hasTaggedEmptyKey(value) && !hasSecondDocument(value));
    const documents = (await fc.sample(comparable, { numRuns: 10_000 })).flatMap((value) => [
      `k: ${value}`,
      `k:\n  ${value}\nz: 1`,
    ]);
    const accepted = readWithGo(documents)
      .map((result, index) => ({ document: documents[index]!, result }))
      .filter(({ result }) => "value" in result);
    expect(accepted.length).toBeGreaterThan(documents.length / 5);
    for (const { document, result } of accepted)
      expect([document, readWithKubun(document)]).toEqual([document, result]);
  });

  test("reads the strings that kubun writes", async () => {
    const texts = await fc.sample(fc.oneof(syntax, literals, joined([..."a\n\u0085\u2028\ufeff😀"])), {
      numRuns: 10_000,
    });
    const values = texts.map((text) => ({ [text]: text }));
    for (const [index, result] of readWithGo(values.map(dumpYaml)).entries())
      expect(result).toEqual({ value: values[index] });
  });
});
