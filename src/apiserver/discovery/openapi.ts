/**
 * `/openapi/v2`, `/openapi/v3` and the documents of v3. The URLs of v3 documents contain a hash, so clients can cache
 * them forever. v2 has one URL, which clients revalidate by its ETag.
 */
import {
  buildOpenApiV2,
  buildOpenApiV3,
  notAcceptable,
  type OpenApiDocument,
  type OpenApiV2,
  unknownPath,
  type ResourceDefinition,
} from "#api/index.ts";
import type { Clock } from "#lib/base/index.ts";
import type { RequestContext } from "../context.ts";
import { parseAccept } from "../handlers/response/negotiate.ts";
import type { VersionInfo } from "../types.ts";

const immutableSeconds = 365 * 24 * 3600;

export interface OpenApiHandlers {
  readonly v2: () => OpenApiV2 | Promise<OpenApiV2>;
  /** `path` is what follows `/openapi/v3/`; empty for the index. */
  readonly v3: (context: RequestContext, path: string) => Response | Promise<Response>;
}

export function createOpenApi(
  catalogue: { readonly all: readonly ResourceDefinition[] },
  version: VersionInfo,
): OpenApiHandlers {
  const parts: Parameters<typeof buildOpenApiV2>[2] = new Map();
  const v2Now = cachedBy(
    () => catalogue.all,
    (resources) => buildOpenApiV2(resources, version.gitVersion, parts),
  );
  const documents = new Map<string, OpenApiDocument>();
  const v3Now = cachedBy(
    () => catalogue.all,
    (resources) => buildOpenApiV3(resources, version.gitVersion, documents),
  );
  return {
    v2: v2Now,
    v3: (context, path) => {
      const v3 = v3Now();
      if (path === "") return respond(v3.index(), { "content-type": "application/json" });
      const document = v3.document(path);
      if (document === undefined) throw unknownPath();
      const isNamed = context.url.searchParams.get("hash") === document.hash;
      const headers = {
        etag: `"${document.hash}"`,
        vary: "Accept",
        ...(isNamed ? { "cache-control": `public, immutable, max-age=${immutableSeconds}` } : {}),
      };
      if (isKnown(context, headers.etag)) return notModified(headers);
      return respond(document.bytes, { ...headers, "content-type": "application/json" });
    },
  };
}

export async function respondOpenApiV2(context: RequestContext, v2: OpenApiV2, clock: Clock): Promise<Response> {
  const form = formOf(context.request.headers.get("accept"));
  const headers = { etag: `"${v2.hash}-${form}"`, vary: "Accept" };
  if (isKnown(context, headers.etag)) return notModified(headers);
  for (const part of v2.parts) {
    // Encode one part per event loop turn, because hundreds of CRDs take a long time. The parts cache their bytes.
    void part[form];
    await new Promise<void>((resolve) => void clock.after(0, resolve));
  }
  return form === "json"
    ? respond(v2.json(), { ...headers, "content-type": "application/json" })
    : respond(v2.protobuf(), { ...headers, "content-type": protobufType });
}

/** Caches the result until `source` returns a different object. */
function cachedBy<Source, Built>(source: () => Source, build: (source: Source) => Built): () => Built {
  let known: { readonly source: Source; readonly built: Built } | undefined;
  return () => {
    const now = source();
    if (known?.source !== now) known = { source: now, built: build(now) };
    return known.built;
  };
}

const protobufType = "application/com.github.proto-openapi.spec.v2.v1.0+protobuf";
/** Clients use the name with `@`, which is not a valid media type. */
const protobufTypes = ["application/com.github.proto-openapi.spec.v2@v1.0+protobuf", protobufType];
const jsonTypes = ["application/json", "application/*", "*/*"];

function formOf(accept: string | null): "json" | "protobuf" {
  for (const { type } of parseAccept(accept)) {
    if (jsonTypes.includes(type)) return "json";
    if (protobufTypes.includes(type)) return "protobuf";
  }
  throw notAcceptable(["application/json", protobufType]);
}

function isKnown({ request }: RequestContext, etag: string): boolean {
  return request.headers.get("if-none-match")?.includes(etag) ?? false;
}

function notModified(headers: Readonly<Record<string, string>>): Response {
  return new Response(null, { status: 304, headers });
}

function respond(bytes: Uint8Array, headers: Readonly<Record<string, string>>): Response {
  return new Response(bytes as Uint8Array<ArrayBuffer>, {
    headers: { "content-length": String(bytes.length), ...headers },
  });
}
