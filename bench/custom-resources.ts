/**
 * Runs the compiled binary with as many CRDs as Crossplane installs. Measures the time until they are served, memory,
 * and the latency of discovery, OpenAPI, writes and a restart. Needs root, and runs in a new network namespace.
 *
 * ```
 * bun bench/custom-resources.ts [-o json] [--definitions N]
 * ```
 */
import { type Client, discoverResources, resourceReferences } from "#api/client/index.ts";
import type { KubeObject } from "#api/index.ts";
import type { CustomResourceDefinition, JSONSchemaProps } from "#api/types/apiextensions.v1.ts";
import { inParallel } from "#lab/bench/in-parallel.ts";
import { Cluster } from "#test/support/cluster.ts";
import { adminClientOf, cpuSeconds, reexecInNetworkNamespace, memoryMegabytes, printResults } from "./support/agent.ts";
import { numberFlag } from "./support/flags.ts";

await reexecInNetworkNamespace();
const count = numberFlag("--definitions", 500);
const kindsPerGroup = 5;
const { customResourceDefinitions } = resourceReferences;
const results: Record<string, number> = { definitions: count };

await measure();
printResults(results);
process.exit(0);

async function measure(): Promise<void> {
  await using cluster = new Cluster();
  results.startToReadyMs = await cluster.start();
  const client = await adminClientOf(cluster);
  results.startCpuMs = cpuSeconds(cluster.agent!.pid) * 1000;
  await note("empty", client);
  results.emptyMemoryMegabytes = memoryMegabytes(cluster.agent!.pid);

  const definitions = Array.from({ length: count }, (_, index) => definitionOf(index));
  results.definitionKilobytes = JSON.stringify(definitions[0]).length / 1000;
  const before = performance.now();
  await inParallel(count, 8, (index) => client.create(customResourceDefinitions, definitions[index]!));
  results.createdSeconds = (performance.now() - before) / 1000;
  while ((await discoverResources(client)).resources.filter(isOurs).length < count) await Bun.sleep(50);
  results.servedSeconds = (performance.now() - before) / 1000;
  results.servedCpuSeconds = cpuSeconds(cluster.agent!.pid);

  await note("first", client);
  await note("again", client);
  await measureObjects(client);
  const [one] = definitions;
  const patch = { metadata: { annotations: { changed: "yes" } }, spec: { names: { categories: ["changed"] } } };
  await client.patch(customResourceDefinitions, { name: one!.metadata.name! }, patch, { type: "merge" });
  await note("changed", client);
  // Allow time for garbage collection and store compaction.
  await Bun.sleep(15_000);
  results.memoryMegabytes = memoryMegabytes(cluster.agent!.pid);
  const cpu = cpuSeconds(cluster.agent!.pid);
  await Bun.sleep(10_000);
  results.idleCpuPercent = (cpuSeconds(cluster.agent!.pid) - cpu) * 10;
  await cluster.stop();

  results.restartToReadyMs = await cluster.start();
  results.restartCpuMs = cpuSeconds(cluster.agent!.pid) * 1000;
  await note("restarted", await adminClientOf(cluster));
  await Bun.sleep(15_000);
  results.restartedMemoryMegabytes = memoryMegabytes(cluster.agent!.pid);
}

/** Times the first requests that kubectl makes with an empty cache. */
async function note(when: string, client: Client): Promise<void> {
  const documents = {
    Discovery: () => discoverResources(client),
    OpenApiV3: async () => (await client.raw("/openapi/v3")).arrayBuffer(),
    OpenApiV3Group: async () =>
      (await client.raw("/openapi/v3/apis/group0.example.com/v1").catch(() => new Response())).arrayBuffer(),
    OpenApiV2: async () => (await client.raw("/openapi/v2")).arrayBuffer(),
  };
  for (const [name, get] of Object.entries(documents)) {
    const before = performance.now();
    await get();
    results[`${when}${name}Ms`] = performance.now() - before;
  }
}

async function measureObjects(client: Client): Promise<void> {
  const kind = { group: "group0.example.com", version: "v1", plural: "kind0s", kind: "Kind0", namespaced: false };
  const times: number[] = [];
  for (let index = 0; index < 200; index++) {
    const spec = { forProvider: { field0: { name: `n${index}`, size: index } } };
    const before = performance.now();
    await client.create(kind, { metadata: { name: `object-${index}` }, spec } as KubeObject);
    times.push(performance.now() - before);
  }
  results.createObjectP50Ms = times.sort((a, b) => a - b)[100]!;
}

/** Mimics a Crossplane provider's schema: spec, initial values and status have nearly the same documented fields. */
function definitionOf(index: number): CustomResourceDefinition {
  const group = `group${Math.floor(index / kindsPerGroup)}.example.com`;
  const kind = `Kind${index}`;
  const plural = kind.toLowerCase() + "s";
  const fields = (amount: number): JSONSchemaProps => ({
    type: "object",
    properties: Object.fromEntries(Array.from({ length: amount }, (_, each) => [`field${each}`, fieldOf(each, kind)])),
  });
  const condition: JSONSchemaProps = {
    type: "object",
    required: ["type", "status"],
    properties: { type: { type: "string" }, status: { type: "string" } },
  };
  return {
    metadata: { name: `${plural}.${group}` },
    spec: {
      group,
      scope: "Cluster",
      names: { plural, kind, categories: ["managed"] },
      versions: [
        {
          name: "v1",
          served: true,
          storage: true,
          subresources: { status: {} },
          additionalPrinterColumns: [{ name: "AGE", type: "date", jsonPath: ".metadata.creationTimestamp" }],
          schema: {
            openAPIV3Schema: {
              type: "object",
              properties: {
                spec: { type: "object", properties: { forProvider: fields(40), initProvider: fields(40) } },
                status: {
                  type: "object",
                  properties: { atProvider: fields(40), conditions: { type: "array", items: condition } },
                },
              },
            },
          },
        },
      ],
    },
  };
}

function fieldOf(index: number, kind: string): JSONSchemaProps {
  const text = `Field ${index} of ${kind}, which says at some length what the provider makes of it when it is set.`;
  return {
    type: "object",
    description: text,
    properties: {
      name: { type: "string", description: `${text} The name.` },
      size: { type: "integer", description: `${text} The size.`, minimum: 0 },
      tags: { type: "object", additionalProperties: { type: "string" }, description: `${text} Tags.` },
    },
  };
}

function isOurs({ group }: { readonly group: string }): boolean {
  return group.endsWith(".example.com");
}
