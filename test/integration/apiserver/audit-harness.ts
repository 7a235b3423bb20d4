/** An API server whose audit log is kept in memory. */
import { AuditLog } from "#apiserver/audit/audit-log.ts";
import { defaultAuditPolicy } from "#apiserver/audit/default-policy.ts";
import type { AuditPolicy } from "#apiserver/audit/policy.ts";
import type { ApiServerOptions } from "#apiserver/index.ts";
import { createSystemWorld } from "#lib/base/io.ts";
import { startServer, type TestServer } from "./harness.ts";

// oxlint-disable-next-line typescript/no-explicit-any
export type LoggedEvent = any;

export interface AuditedServer extends TestServer {
  /** Returns the events since the last call. */
  events(): readonly LoggedEvent[];
  /** Returns the whole log as text. */
  readonly text: () => string;
}

/** Uses the default policy unless `policy` is set. */
export async function startAuditedServer(
  policy?: AuditPolicy,
  overrides: Partial<ApiServerOptions> = {},
  store?: () => Promise<boolean>,
): Promise<AuditedServer> {
  const lines: string[] = [];
  let read = 0;
  const audit = new AuditLog({
    world: createSystemWorld({ level: "error" }),
    policy: policy ?? defaultAuditPolicy(["system:kube-scheduler"]),
    logsRefusals: policy === undefined,
    backends: [
      {
        name: "log",
        lost: 0,
        process({ text }) {
          lines.push(text);
          return store?.();
        },
        close: () => Promise.resolve(),
      },
    ],
  });
  const api = await startServer({ ...overrides, audit });
  return {
    ...api,
    text: () => lines.join("\n"),
    events() {
      const fresh = lines.slice(read);
      read = lines.length;
      return fresh.map((line) => JSON.parse(line) as LoggedEvent);
    },
  };
}

/** `verb resource/subresource namespace/name code`, for events of the last stage. */
export const summarizeAuditEvent = ({ verb, objectRef: ref, requestURI, responseStatus }: LoggedEvent): string => {
  const resource = ref && [ref.resource, ref.subresource].filter(Boolean).join("/");
  const name = ref && [ref.namespace, ref.name].filter(Boolean).join("/");
  return [verb, resource ?? requestURI, name, responseStatus?.code].filter(Boolean).join(" ");
};
