/**
 * Writes the Gateway API CRDs to src/features/ingress/api/kinds/gateway-api.jsonl, one per line.
 *
 * ```
 * bun scripts/generate-gateway-data.ts
 * ```
 *
 * Names, types, limits, enums and defaults come from the Go module. Descriptions and CEL validation rules are omitted.
 */
import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { load } from "js-yaml";
import type { CustomResourceDefinition } from "#api/types/apiextensions.v1.ts";
import { equalJson } from "#lib/base/index.ts";

const module = "sigs.k8s.io/gateway-api@v1.6.3";
const plurals = [
  "gatewayclasses",
  "gateways",
  "httproutes",
  "grpcroutes",
  "tlsroutes",
  "backendtlspolicies",
  "referencegrants",
];
const output = join(import.meta.dir, "../src/features/ingress/api/kinds/gateway-api.jsonl");
const leftOut: ReadonlySet<string> = new Set(["description", "x-kubernetes-validations"]);

function main(): void {
  const download = Bun.spawnSync(["go", "mod", "download", "-json", module], { stderr: "inherit" });
  const { Dir: directory } = JSON.parse(download.stdout.toString()) as { readonly Dir: string };
  const lines = plurals.map((plural) => {
    const path = join(directory, "config/crd/standard", `gateway.networking.k8s.io_${plural}.yaml`);
    return JSON.stringify(compact(plural, load(readFileSync(path, "utf8")) as CustomResourceDefinition));
  });
  writeFileSync(output, `${lines.join("\n")}\n`);
  console.log(`${output}: ${Math.round(lines.join().length / 1024)} KiB`);
}

/** Stores the schema once, because all versions of a kind have the same fields. */
function compact(name: string, { metadata, spec }: CustomResourceDefinition): object {
  const served = spec.versions.filter((each) => each.served);
  const [first, ...others] = served.map((each) => upstream(each.schema!.openAPIV3Schema!));
  if (!others.every((each) => equalJson(each, first))) throw new Error(`the versions of ${name} differ`);
  const versions = served.map((version) => upstream({ ...version, schema: undefined }));
  return { name, annotations: metadata.annotations, names: spec.names, scope: spec.scope, versions, schema: first };
}

/** `isNames` means that the keys are field names, so a key called `description` must be kept. */
function upstream(value: unknown, isNames = false): unknown {
  if (Array.isArray(value)) return value.map((each) => upstream(each));
  if (typeof value !== "object" || value === null) return value;
  const kept = Object.entries(value).filter(([key, each]) => isNames || !(leftOut.has(key) || isMessage(key, each)));
  return Object.fromEntries(kept.map(([key, each]) => [key, upstream(each, key === "properties" && !isNames)]));
}

/** Matches the default conditions that report a missing controller. */
const isMessage = (key: string, value: unknown): boolean =>
  key === "default" && JSON.stringify(value).includes('"message"');

main();
