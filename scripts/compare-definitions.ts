/**
 * Compares CRD handling in kube-apiserver and dist/agent. Installs a directory's CRDs, plus CRDs that use every schema
 * keyword. Prints those that only one server rejects, and one example of each kind of OpenAPI difference.
 *
 *     bun scripts/compare-definitions.ts [DIRECTORY]    needs root; the first run builds kube-apiserver and etcd
 */
import { readFileSync } from "node:fs";
import { type Draft, parseYamlDocuments, resolveStructType } from "#api/index.ts";
import type { CustomResourceDefinition } from "#api/types/apiextensions.v1.ts";
import { ask } from "#test/e2e/node-inspection.ts";
import { eventually } from "#test/support/eventually.ts";
import { type DocumentDifference, diffDocuments, differenceGroupKey } from "./compare/documents.ts";
import { requestUpstream, startServers } from "./compare/servers.ts";
import { fieldVariantsOf } from "./compare/variants.ts";

const collection = "/apis/apiextensions.k8s.io/v1/customresourcedefinitions";
const text = { type: "string" };
/** Each keyword is added to each of these schemas. */
const schemas = [
  text,
  { type: "integer", default: 1, example: 2 },
  { type: "array", items: text },
  { type: "object", additionalProperties: { ...text, nullable: true } },
  { type: "object", required: ["x"], properties: { x: { ...text, nullable: true } } },
  { type: "object", "x-kubernetes-embedded-resource": true, properties: { x: text } },
  { "x-kubernetes-int-or-string": true },
];

await using stack = new AsyncDisposableStack();
const kubun = await startServers(stack);
const counts = { definitions: 0, differences: 0 };
const installed: Draft<CustomResourceDefinition>[] = [];
for (const definition of [await definitionOfKeywords(), ...definitionsIn(process.argv[2])]) {
  if (await isAcceptedByBoth(definition.metadata.name!, collection, definition)) installed.push(definition);
}
console.log(`${counts.differences} of ${counts.definitions} definitions were treated differently`);
console.log(`${installed.length} definitions are installed in both servers`);
await compareDocuments();

function definitionsIn(directory: string | undefined): readonly Draft<CustomResourceDefinition>[] {
  if (directory === undefined) return [];
  const files = [...new Bun.Glob("**/*.{json,yaml,yml}").scanSync({ cwd: directory, absolute: true })].sort();
  const objects = files.flatMap(
    (file) => parseYamlDocuments(readFileSync(file, "utf8")) as Draft<CustomResourceDefinition>[],
  );
  return objects.filter(({ kind }) => kind === "CustomResourceDefinition");
}

/** Returns a CRD with one field for each variant of `schemas` that both servers accept. */
async function definitionOfKeywords(): Promise<Draft<CustomResourceDefinition>> {
  const accepted: unknown[] = [];
  for (const schema of schemas) {
    for (const { whole } of fieldVariantsOf(resolveStructType("apiextensions/v1.JSONSchemaProps"), schema)) {
      if (await isAcceptedByBoth(brief(whole), `${collection}?dryRun=All`, definitionOf([whole]))) accepted.push(whole);
    }
  }
  return definitionOf(accepted);
}

function definitionOf(fields: readonly unknown[]): Draft<CustomResourceDefinition> {
  const properties = Object.fromEntries(fields.map((schema, index) => [`field${index}`, schema as object]));
  const schema = { openAPIV3Schema: { type: "object", properties } };
  return {
    metadata: { name: "keywords.comparison.example.com" },
    spec: {
      group: "comparison.example.com",
      scope: "Cluster",
      names: { plural: "keywords", kind: "Keyword" },
      versions: [{ name: "v1", served: true, storage: true, schema }],
    },
  };
}

async function isAcceptedByBoth(name: string, url: string, definition: object): Promise<boolean> {
  const [theirs, ours] = await Promise.all([
    requestUpstream("POST", url, definition),
    ask(kubun, "POST", url, definition),
  ]);
  counts.definitions += 1;
  if (theirs.code === ours.code) return ours.code === 201;
  counts.differences += 1;
  const message = brief(ours.body?.message ?? theirs.body.message);
  console.log(`${name}\n    upstream ${theirs.code}, kubun ${ours.code}: ${message}`);
  return false;
}

async function compareDocuments(): Promise<void> {
  const { group, names } = installed.at(-1)!.spec;
  await eventually("kube-apiserver has published the last definition", async () => {
    const paths = Object.keys((await requestUpstream("GET", "/openapi/v2")).body.paths);
    return paths.some((path) => path.startsWith(`/apis/${group}/`) && path.endsWith(`/${names.plural}`));
  });
  report("v2", await differencesAt("/openapi/v2"));
  const found: (readonly DocumentDifference[])[] = [];
  for (const path of Object.keys((await requestUpstream("GET", "/openapi/v3")).body.paths)) {
    found.push(await differencesAt(`/openapi/v3/${path}`));
  }
  report("v3", found.flat());
}

async function differencesAt(url: string): Promise<readonly DocumentDifference[]> {
  const theirs = await requestUpstream("GET", url);
  const ours = await ask(kubun, "GET", url);
  return diffDocuments(theirs.body, ours.body);
}

function report(version: string, differences: readonly DocumentDifference[]): void {
  const groups = installed.map(({ spec }) => spec.group);
  const prefixes = groups.flatMap((group) => [`/apis/${group}/`, `${group.split(".").toReversed().join(".")}.v`]);
  const isCustom = ({ path }: DocumentDifference) => prefixes.some((prefix) => path[1]?.startsWith(prefix));
  const kinds = Map.groupBy(
    differences,
    (each) => `${isCustom(each) ? "custom" : "built in"}: ${differenceGroupKey(each)}`,
  );
  for (const kind of [...kinds.keys()].sort()) {
    const all = kinds.get(kind)!;
    const { path, theirs, ours } = all[0];
    console.log(`${version}, ${kind} (${all.length})\n    ${path.join(" ")}: ${brief(theirs)}, ${brief(ours)}`);
  }
  console.log(
    `${version} has ${differences.length} differences, ${differences.filter(isCustom).length} in custom resources`,
  );
}

function brief(value: unknown): string {
  return JSON.stringify(value)?.slice(0, 240) ?? "nothing";
}
