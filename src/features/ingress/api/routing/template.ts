/** Templates with nginx-style variables, such as `https://$host$request_uri`. Only variables are expanded. Pure. */

export type NginxTemplate = readonly (string | NginxVariable)[];

export type NginxVariable =
  | { readonly type: "request"; readonly name: RequestVariable }
  /** Header names are lowercase. */
  | { readonly type: "header" | "cookie" | "parameter"; readonly name: string }
  /** A capture group of the route's pattern. */
  | { readonly type: "group"; readonly index: number };

/** Keyed by nginx variable name. */
const requestVariables = {
  args: "query",
  best_http_host: "authority",
  binary_remote_addr: "address",
  escaped_request_uri: "escapedTarget",
  host: "host",
  http_host: "authority",
  is_args: "queryMark",
  pass_access_scheme: "scheme",
  query_string: "query",
  remote_addr: "address",
  request_method: "method",
  request_uri: "target",
  scheme: "scheme",
  uri: "path",
} as const;

export type RequestVariable = (typeof requestVariables)[keyof typeof requestVariables];

const prefixes = { http_: "header", cookie_: "cookie", arg_: "parameter" } as const;

/** A variable can be as long as a request, and all namespaces share the proxy that expands it. */
export const variablesMax = 16;
/** More than any server accepts in a header. */
const expandedLengthMax = 65_536;

/** Returns undefined if the text contains too many variables, an unknown one, or a character that no header may have. */
export function parseTemplate(text: string): NginxTemplate | undefined {
  if (!/^[ -~]*$/.test(text)) return undefined;
  // The parts at odd indexes are variables.
  const parts = text
    .split(/(\$\{\w+\}|\$\d|\$\w*)/)
    .map((part, index) => (index % 2 === 0 ? part : variableOf(part.replace(/[${}]/g, ""))));
  if (parts.length > 2 * variablesMax + 1) return undefined;
  return parts.every((part) => part !== undefined) ? parts.filter((part) => part !== "") : undefined;
}

function variableOf(name: string): NginxVariable | undefined {
  if (/^\d$/.test(name)) return { type: "group", index: Number(name) };
  if (Object.hasOwn(requestVariables, name)) {
    return { type: "request", name: requestVariables[name as keyof typeof requestVariables] };
  }
  const [prefix, type] = Object.entries(prefixes).find(([each]) => name.startsWith(each)) ?? [];
  if (prefix === undefined || type === undefined) return undefined;
  const rest = name.slice(prefix.length);
  return { type, name: type === "header" ? rest.toLowerCase().replaceAll("_", "-") : rest };
}

/** `valueOf` also receives the text expanded so far, as `before`. An overlong result is truncated. */
export function expandTemplate(
  template: NginxTemplate,
  valueOf: (variable: NginxVariable, before: string) => string,
): string {
  let text = "";
  for (const part of template) {
    text += typeof part === "string" ? part : valueOf(part, text);
    if (text.length > expandedLengthMax) return text.slice(0, expandedLengthMax);
  }
  return text;
}
