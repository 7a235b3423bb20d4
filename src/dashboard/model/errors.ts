/** Recognizes the server's errors that the dashboard can say in the user's words. */
import type { Status } from "#api/types/meta.v1.ts";

export type KnownError =
  | { readonly type: "forbidden"; readonly verb: string; readonly resource: string; readonly namespace: string }
  | { readonly type: "invalidName" | "namespaceMissing" | "nameTaken"; readonly name: string };

export function recognizeError({ reason, message = "", details = {} }: Status): KnownError | undefined {
  const { name = "", kind, causes = [] } = details;
  const refusal = /^[^:]* is forbidden: User .* cannot (\w+) resource "(.+?)"(?:.* in the namespace "(.+?)")?/.exec(
    message,
  );
  if (reason === "Forbidden" && refusal)
    return { type: "forbidden", verb: refusal[1]!, resource: refusal[2]!, namespace: refusal[3] ?? "" };
  if (reason === "NotFound" && kind === "namespaces") return { type: "namespaceMissing", name };
  if (reason === "AlreadyExists" && !message.includes("being deleted")) return { type: "nameTaken", name };
  const names = causes.map((cause) =>
    /^Invalid value: "(.*)": a (?:lowercase RFC 1123|DNS-1035) /.exec(cause.message ?? ""),
  );
  return names[0] && names.every(Boolean) ? { type: "invalidName", name: names[0][1]! } : undefined;
}
