import type { Draft } from "#api/index.ts";
import type { ConfigMap } from "#api/types/core.v1.ts";
import { createFlags, createObject } from "#cli/changes/create-object.ts";
import { defineCommand } from "#cli/program/syntax.ts";
import { dataFlags, readDataSources } from "./data-sources.ts";

export const createConfigMapCommand = defineCommand("configmap <name>", "create a ConfigMap from values or files")
  .alias("cm")
  .with(dataFlags)
  .with(createFlags)
  .examples("agent create configmap settings --from-literal color=blue --from-file nginx.conf")
  .runs("non-destructive", async (io, name, options) => {
    await createObject(io, options, { object: configMapOf(name, await readDataSources(io, options)) });
  });

function configMapOf(name: string, values: ReadonlyMap<string, Uint8Array>): Draft<ConfigMap> {
  const texts: [string, string][] = [];
  const binaries: [string, string][] = [];
  for (const [key, bytes] of values) {
    try {
      texts.push([key, new TextDecoder("utf-8", { fatal: true, ignoreBOM: true }).decode(bytes)]);
    } catch {
      binaries.push([key, bytes.toBase64()]);
    }
  }
  return {
    apiVersion: "v1",
    kind: "ConfigMap",
    metadata: { name },
    ...(texts.length > 0 && { data: Object.fromEntries(texts) }),
    ...(binaries.length > 0 && { binaryData: Object.fromEntries(binaries) }),
  };
}
