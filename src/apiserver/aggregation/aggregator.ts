/**
 * Proxies requests for aggregated API groups to their extension servers. The chain has already authenticated and
 * authorized them.
 */
import { decodeParsedObject, isConditionTrue } from "#api/index.ts";
import type { APIService } from "#api/types/apiregistration.v1.ts";
import type { APIResource, APIResourceList } from "#api/types/meta.v1.ts";
import { errorMessage } from "#lib/base/index.ts";
import { readBody, type RequestContext } from "../context.ts";
import type { RemoteResources, RemoteVersion } from "../discovery/documents.ts";
import type { OutboundRequest } from "../outbound/http-transport.ts";
import { unavailableResponse } from "../outbound/unavailable.ts";
import type { ExtensionClient } from "./extension-client.ts";
import { proxyResponseHeaders } from "./headers.ts";
import { checkPathSegments } from "../request-info.ts";
import { isBuiltInGroup } from "./priorities.ts";
import type { AggregatedDocument, AggregatedDocumentCache } from "./aggregated-document-cache.ts";

export interface RemoteApiService extends RemoteVersion {
  readonly service: APIService;
  readonly isAvailable: boolean;
}

/** The key is `group/version`. */
export type RemoteApiServices = ReadonlyMap<string, RemoteApiService>;

export function remoteApiServicesOf(services: readonly APIService[]): RemoteApiServices {
  const remote = services.filter(({ spec }) => spec?.service !== undefined && !isBuiltInGroup(spec.group ?? ""));
  return new Map(
    remote.map((service) => {
      const { group = "", version = "", groupPriorityMinimum, versionPriority } = service.spec;
      const priority = { group: groupPriorityMinimum, version: versionPriority };
      const isAvailable = isConditionTrue(service.status?.conditions, "Available");
      return [`${group}/${version}`, { group, version, priority, service, isAvailable }];
    }),
  );
}

export class Aggregator {
  readonly #remotes: () => RemoteApiServices;
  readonly #extensions: ExtensionClient;
  readonly #documents: AggregatedDocumentCache;

  constructor(remotes: () => RemoteApiServices, extensions: ExtensionClient, documents: AggregatedDocumentCache) {
    this.#remotes = remotes;
    this.#extensions = extensions;
    this.#documents = documents;
  }

  get remotes(): readonly RemoteApiService[] {
    return [...this.#remotes().values()];
  }

  /**
   * Returns the extension server for a path under `/apis/<group>/<version>`, or undefined if this server handles it.
   */
  find(path: string): RemoteApiService | undefined {
    const remotes = this.#remotes();
    if (remotes.size === 0 || !path.startsWith("/apis/")) return undefined;
    const [, , group, version] = path.split("/", 4);
    return remotes.get(`${group}/${version}`);
  }

  async serve(remote: RemoteApiService, context: RequestContext): Promise<Response> {
    if (!remote.isAvailable) return unavailableResponse("service unavailable");
    // Otherwise the extension server could interpret the path differently from the one that was authorized.
    if (context.info.type === "resource") checkPathSegments(context.info);
    const { request, url, user, isUpgradable } = context;
    const { method, headers, signal } = request;
    const body = await bodyOf(context);
    context.isProxied = true;
    const passed = { method, path: url.pathname, query: url.search, headers, body, user, signal };
    try {
      if (isUpgradable && headers.has("upgrade")) {
        const answer = await this.#extensions.upgrade(remote.service, passed);
        if (answer instanceof Response) return answer;
        context.tunnel = answer;
        return new Response(null, { status: 200 });
      }
      const answer = await this.#extensions.send(remote.service, passed);
      return new Response(answer.body, { status: answer.status, headers: proxyResponseHeaders(answer.headers) });
    } catch (error) {
      return unavailableResponse(`error trying to reach service: ${errorMessage(error)}`);
    }
  }

  /** Returns the discovery documents of all extension servers. */
  async resources(): Promise<RemoteResources> {
    const known = new Map<string, readonly APIResource[] | undefined>();
    const read = async ({ group, version, ...remote }: RemoteApiService) => {
      const list = await this.document(remote, `/apis/${group}/${version}`);
      known.set(`${group}/${version}`, list && readResources(list));
    };
    await Promise.all(this.remotes.map(read));
    return ({ group, version }) => known.get(`${group}/${version}`);
  }

  /** Returns undefined if the server is unavailable or does not have the document. */
  async document(
    { service, isAvailable }: Pick<RemoteApiService, "service" | "isAvailable">,
    path: string,
  ): Promise<AggregatedDocument | undefined> {
    return isAvailable ? this.#documents.get(service, path) : undefined;
  }
}

/**
 * Streams a body that is too large for this server or has an unknown length. The extension server enforces its own
 * limit.
 */
async function bodyOf(context: RequestContext): Promise<OutboundRequest["body"]> {
  const { request, item, bodyBytesMax } = context;
  const length = Number(request.headers.get("content-length") ?? Number.NaN);
  return item !== undefined || length <= bodyBytesMax ? readBody(context) : (request.body ?? undefined);
}

/** Returns undefined when the document is not a valid APIResourceList. */
function readResources({ value }: AggregatedDocument): readonly APIResource[] | undefined {
  try {
    return decodeParsedObject<APIResourceList>(value, "meta/v1.APIResourceList").object.resources;
  } catch {
    return undefined;
  }
}
