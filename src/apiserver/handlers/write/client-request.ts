/** The client's request behind a write, for admission. */
import type { DeleteOptions } from "#api/types/meta.v1.ts";
import { lookupTable } from "#lib/base/index.ts";
import type { ClientRequest } from "../../admission/plugin.ts";
import type { RequestContext } from "../../context.ts";
import type { ResourceRequestInfo } from "../../request-info.ts";
import type { ApiServerDependencies } from "../api-server-dependencies.ts";

/** Admission sees a patch as an update. */
const kindOfVerb = lookupTable<string>({
  create: "CreateOptions",
  update: "UpdateOptions",
  patch: "UpdateOptions",
  delete: "DeleteOptions",
  deletecollection: "DeleteOptions",
});

interface Source {
  readonly parts: ApiServerDependencies;
  readonly context: RequestContext;
  readonly info: ResourceRequestInfo;
}

/** Computes its values lazily. Only webhooks and policies read them. */
export class ClientWrite implements ClientRequest {
  readonly #request: Source;
  readonly #deleteOptions: DeleteOptions | undefined;

  constructor(request: Source, deleteOptions: DeleteOptions | undefined) {
    this.#request = request;
    this.#deleteOptions = deleteOptions;
  }

  get verb(): string {
    return this.#request.info.verb;
  }

  get hasNameInPath(): boolean {
    return this.#request.info.name !== "";
  }

  get options(): object | undefined {
    const { context, info } = this.#request;
    const kind = kindOfVerb[info.verb];
    if (kind === undefined) return undefined;
    const type = { kind, apiVersion: "meta.k8s.io/v1" };
    if (this.#deleteOptions !== undefined) return { ...this.#deleteOptions, ...type };
    const parameters = context.url.searchParams;
    const dryRun = parameters.getAll("dryRun").filter((each) => each !== "");
    const given = (name: string) => (parameters.get(name) ? { [name]: parameters.get(name) } : {});
    return {
      ...type,
      ...(dryRun.length > 0 ? { dryRun } : {}),
      ...given("fieldManager"),
      ...given("fieldValidation"),
    };
  }

  get signal(): AbortSignal {
    return this.#request.context.request.signal;
  }

  delegate(subject: string): string {
    const { parts, context } = this.#request;
    return parts.delegations.issue(context, subject);
  }

  annotate(key: string, value: string, level: "Metadata" | "Request" = "Metadata"): void {
    const { audit } = this.#request.context;
    if (audit?.has(level)) audit.annotate(key, value);
  }
}
