import * as v from "valibot";
import type { Io } from "#cli/index.ts";
import { tryDecodeJson } from "#lib/base/schema/index.ts";

const statusSchema = v.looseObject({ message: v.string() });

/** Adds a hint to denied reads in a project's default namespace, unless that is also the kubeconfig's namespace. */
export function withNamespaceHint(io: Io, namespace: string): Io {
  const connect: Io["connect"] = async (options) => {
    const connection = await io.connect(options);
    if (connection.namespace === namespace) return connection;
    const hint = `The namespace defaults to the project's name. To use yours, pass -n ${connection.namespace ?? "NAMESPACE"}.`;
    const transport = async (request: Request) => {
      const response = await connection.transport(request);
      // Every command reads first. A denied write has another cause, such as a quota.
      if (response.status !== 403 || request.method !== "GET") return response;
      const status = tryDecodeJson(statusSchema, await response.clone().text());
      if (status === undefined) return response;
      return Response.json({ ...status, message: `${status.message}\n${hint}` }, { status: 403 });
    };
    return { ...connection, transport };
  };
  return { ...io, connect };
}
