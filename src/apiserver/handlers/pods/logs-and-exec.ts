/** Requests that are forwarded to the kubelet of a pod: logs, exec, attach, port-forward. */
import {
  ApiError,
  badRequest,
  isMirrorPod,
  methodNotAllowed,
  type KubeObject,
  runAsCommand,
  type Subresource,
} from "#api/index.ts";
import type { Pod, PodExecOptions, PodPortForwardOptions } from "#api/types/core.v1.ts";
import { readText } from "#lib/base/index.ts";
import type { RequestContext } from "../../context.ts";
import { parseBooleanParam } from "../../request-info.ts";
import { kubeletTargetOf, dialKubelet } from "./kubelet-target.ts";
import { logQueryOf } from "./log-options.ts";
import { authorizeRunAs } from "./run-as.ts";
import { admitVirtualObject, type ResourceRequest } from "../request.ts";

export async function handleLog(request: ResourceRequest): Promise<Response> {
  const { parts, context, info } = request;
  if (info.verb !== "get")
    throw methodNotAllowed({ group: "", resource: "pods" }, context.request.method.toLowerCase());
  const parameters = context.url.searchParams;
  const query = logQueryOf(parameters, info.name);
  const pod = await podOf(request);
  const container = containerOf(pod, parameters.get("container") ?? "");
  // A pod without a node has no logs.
  if (!pod.spec?.nodeName) return new Response("", { headers: { "content-type": "text/plain" } });
  const target = await kubeletTargetOf(request.parts, pod.spec.nodeName);
  const path = `/containerLogs/${encodeURIComponent(info.namespace)}/${encodeURIComponent(info.name)}/${encodeURIComponent(container)}`;
  const answer = await dialKubelet(target, () =>
    parts.kubelet.request(target, withPodUid(path, query, pod), { signal: context.request.signal }),
  );
  if (!answer.ok) throw await kubeletError(answer);
  return new Response(answer.body, { headers: { "content-type": "text/plain" } });
}

/** Handles exec and attach, which differ only in the command. */
export async function handleExec(request: ResourceRequest, subresource: Subresource): Promise<Response> {
  const { info } = request;
  const options = execOptions(request, subresource);
  await admitVirtualObject(request, { operation: "CONNECT", object: options as unknown as KubeObject, dryRun: false });
  const pod = await podOf(request);
  const container = containerOf(pod, options.container ?? "");
  const query = new URLSearchParams();
  if (subresource.name === "exec") {
    const [first, user = "", ...rest] = options.command ?? [];
    const command = first === runAsCommand ? rest : (options.command ?? []);
    if (first === runAsCommand) {
      await authorizeRunAs(request, { pod, container, user });
      query.set("user", user);
    }
    if (command.length === 0) throw badRequest("you must specify at least 1 command for the container");
    for (const word of command) query.append("command", word);
  }
  const streams = { stdin: "input", stdout: "output", stderr: "error", tty: "tty" } as const;
  for (const [asked, sent] of Object.entries(streams)) {
    if (options[asked as keyof typeof streams]) query.set(sent, "1");
  }
  if (query.get("input") === null && query.get("output") === null && query.get("error") === null) {
    throw badRequest("you must specify at least one of stdin, stdout, stderr");
  }
  const path = `/${subresource.name}/${encodeURIComponent(info.namespace)}/${encodeURIComponent(info.name)}/${encodeURIComponent(container)}`;
  return relay(request, pod, withPodUid(path, query, pod));
}

/** Returns the query's options as an object, which admission may mutate. */
function execOptions({ context }: ResourceRequest, { name, kind }: Subresource): PodExecOptions {
  const parameters = context.url.searchParams;
  const given = (["stdin", "stdout", "stderr", "tty"] as const).filter((each) =>
    parseBooleanParam(parameters.get(each)),
  );
  const container = parameters.get("container");
  return {
    kind,
    apiVersion: "v1",
    ...Object.fromEntries(given.map((each) => [each, true])),
    ...(container ? { container } : {}),
    ...(name === "exec" ? { command: parameters.getAll("command") } : {}),
  } as PodExecOptions;
}

export async function handlePortForward(request: ResourceRequest): Promise<Response> {
  const { context, info } = request;
  const ports = context.url.searchParams.getAll("ports").flatMap((each) => each.split(",").map(Number));
  const options: PodPortForwardOptions = { kind: "PodPortForwardOptions", apiVersion: "v1", ports };
  await admitVirtualObject(request, { operation: "CONNECT", object: options as KubeObject, dryRun: false });
  const pod = await podOf(request);
  const query = new URLSearchParams();
  for (const port of options.ports ?? []) query.append("port", String(port));
  const path = `/portForward/${encodeURIComponent(info.namespace)}/${encodeURIComponent(info.name)}`;
  return relay(request, pod, withPodUid(path, query, pod));
}

/**
 * Returns the path and query for the kubelet, which may know another pod by this name than the one that was admitted.
 * The UID is in the query, where other kubelet implementations ignore it. A mirror pod's UID is not its static pod's.
 */
function withPodUid(path: string, query: URLSearchParams, pod: Pod): string {
  return `${path}?${new URLSearchParams([...query, ["uid", isMirrorPod(pod) ? "" : pod.metadata.uid]])}`;
}

/** Forwards the client's handshake to the kubelet. If the kubelet accepts it, the two connections are spliced. */
async function relay(request: ResourceRequest, pod: Pod, path: string): Promise<Response> {
  const { parts, context } = request;
  if (!pod.spec?.nodeName) throw badRequest(`pod ${pod.metadata.name} does not have a host assigned`);
  if (!context.isUpgradable) throw badRequest("Upgrade request required");
  const target = await kubeletTargetOf(request.parts, pod.spec.nodeName);
  const headers = handshakeHeaders(context);
  const answer = await dialKubelet(target, () => parts.kubelet.upgrade(target, path, headers));
  if (answer instanceof Response) throw await kubeletError(answer);
  context.tunnel = answer;
  return new Response(null, { status: 200 });
}

function handshakeHeaders({ request }: RequestContext): Headers {
  const headers = new Headers();
  for (const [name, value] of request.headers) {
    if (name === "upgrade" || name.startsWith("sec-websocket-") || name === "x-stream-protocol-version") {
      headers.append(name, value);
    }
  }
  return headers;
}

async function podOf({ parts, definition, info }: ResourceRequest): Promise<Pod> {
  return parts.registry.decode(definition, await parts.registry.get(definition, info)) as Pod;
}

function containerOf(pod: Pod, asked: string): string {
  const { containers = [], initContainers = [], ephemeralContainers = [] } = pod.spec ?? {};
  const name = pod.metadata.name ?? "";
  if (asked !== "") {
    const all = [...containers, ...initContainers, ...ephemeralContainers];
    if (!all.some((each) => each.name === asked)) throw badRequest(`container ${asked} is not valid for pod ${name}`);
    return asked;
  }
  if (containers.length === 1) return containers[0]!.name;
  const names = (list: readonly { readonly name: string }[]) => `[${list.map((each) => each.name).join(" ")}]`;
  const inits = initContainers.length > 0 ? ` or one of the init containers: ${names(initContainers)}` : "";
  throw badRequest(`a container name must be specified for pod ${name}, choose one of: ${names(containers)}${inits}`);
}

const errorBytesMax = 64 * 1024;
const isErrorCode = (code: unknown): code is number =>
  Number.isInteger(code) && Number(code) >= 400 && Number(code) < 600;

/** A kubelet's error body is a Status or plain text, but a compromised node can send anything. */
async function kubeletError(answer: Response): Promise<ApiError> {
  const text = await readText(answer, errorBytesMax).catch((error: Error) => error.message);
  const code = isErrorCode(answer.status) ? answer.status : 500;
  const status = statusIn(text);
  if (status !== undefined) return new ApiError({ ...status, code: isErrorCode(status.code) ? status.code : code });
  const reason = { 400: "BadRequest", 403: "Forbidden", 404: "NotFound", 503: "ServiceUnavailable" }[code];
  return new ApiError({
    kind: "Status",
    apiVersion: "v1",
    metadata: {},
    status: "Failure",
    message: text.trim() || `the kubelet answered ${answer.status}`,
    reason: reason ?? "InternalError",
    code,
  });
}

function statusIn(text: string): ApiError["status"] | undefined {
  try {
    const { kind, message, reason, ...rest } = JSON.parse(text) as ApiError["status"];
    if (kind !== "Status") return undefined;
    return { ...rest, kind, message: String(message ?? ""), reason: String(reason ?? "") };
  } catch {
    // Not JSON, so the caller uses the text as the message.
    return undefined;
  }
}
