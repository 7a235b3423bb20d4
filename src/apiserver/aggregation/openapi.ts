/** Merges this server's OpenAPI documents with those of extension servers. */
import { type AggregatedOpenApi, mergeOpenApiV2, type OpenApiV2 } from "#api/index.ts";
import type { RequestContext } from "../context.ts";
import type { OpenApiHandlers } from "../discovery/openapi.ts";
import type { Aggregator, RemoteApiService } from "./aggregator.ts";

interface Index {
  readonly paths: Readonly<Record<string, { readonly serverRelativeURL: string }>>;
}

export function aggregatedOpenApi(own: OpenApiHandlers, aggregator: Aggregator): OpenApiHandlers {
  let merged: { readonly of: readonly unknown[]; readonly document: OpenApiV2 } | undefined;
  return {
    async v2() {
      const document = await own.v2();
      const foreign = await foreignDocuments(aggregator);
      if (foreign.length === 0) return document;
      const of = [document, ...foreign.map(({ text }) => text)];
      if (merged?.of.length !== of.length || !of.every((each, index) => each === merged!.of[index])) {
        merged = { of, document: mergeOpenApiV2(document, foreign) };
      }
      return merged.document;
    },
    async v3(context, path) {
      const remote = aggregator.find(`/${path}`);
      if (remote !== undefined) return aggregator.serve(remote, context);
      const { remotes } = aggregator;
      return path === "" && remotes.length > 0 ? index(own, aggregator, context) : own.v3(context, path);
    },
  };
}

async function foreignDocuments(aggregator: Aggregator): Promise<readonly AggregatedOpenApi[]> {
  const documents = aggregator.remotes.map(async (remote) => {
    const document = await aggregator.document(remote, "/openapi/v2");
    return document === undefined ? [] : [{ path: `/apis/${remote.group}/${remote.version}`, text: document.text }];
  });
  return (await Promise.all(documents)).flat();
}

async function index(own: OpenApiHandlers, aggregator: Aggregator, context: RequestContext): Promise<Response> {
  const response = await own.v3(context, "");
  const { paths } = (await response.json()) as Index;
  const all = new Map(Object.entries(paths));
  const entries = await Promise.all(aggregator.remotes.map((remote) => entryOf(aggregator, remote)));
  for (const [path, entry] of entries) {
    if (entry === undefined) all.delete(path);
    else all.set(path, entry);
  }
  const body = JSON.stringify({ paths: Object.fromEntries([...all].sort(([a], [b]) => (a < b ? -1 : 1))) });
  return new Response(body, { headers: { "content-type": "application/json" } });
}

/** Returns the index entry for the extension server's document, or undefined if it has none or is unreachable. */
async function entryOf(aggregator: Aggregator, remote: RemoteApiService) {
  const path = `apis/${remote.group}/${remote.version}`;
  const document = await aggregator.document(remote, "/openapi/v3");
  return [path, (document?.value as Partial<Index> | undefined)?.paths?.[path]] as const;
}
