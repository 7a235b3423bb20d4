/**
 * The handlers of probes and lifecycle hooks: exec, httpGet, tcpSocket, grpc and sleep.
 *
 * @see k8s.io/kubernetes/pkg/probe
 * @see k8s.io/kubernetes/pkg/kubelet/lifecycle
 */
import { type Draft, kubernetesRelease } from "#api/index.ts";
import type {
  Container,
  ExecAction,
  GRPCAction,
  HTTPGetAction,
  HTTPHeader,
  Pod,
  SleepAction,
  TCPSocketAction,
} from "#api/types/core.v1.ts";
import { EgressDeniedError, errorMessage, joinHostPort, type World } from "#lib/base/index.ts";
import type { Runtime } from "#node/runtime/index.ts";
import { VariableExpander } from "../containers/expansion.ts";
import type { KubeletEvents } from "../events.ts";
import { type HttpProbeRequest, type KubeletHost, NotTlsError } from "../host.ts";

export interface ProbeOrHookHandler {
  readonly exec?: ExecAction;
  readonly httpGet?: HTTPGetAction;
  readonly tcpSocket?: TCPSocketAction;
  readonly grpc?: GRPCAction;
  readonly sleep?: SleepAction;
}

export interface HandlerTarget {
  readonly pod: Draft<Pod>;
  readonly container: Container;
  readonly containerId: string;
  readonly podIp: string;
  readonly timeoutMs: number;
  /** Defaults to `kube-probe`. */
  readonly userAgent?: string;
}

export interface HandlerDependencies {
  readonly world: World;
  readonly runtime: Runtime;
  readonly host: KubeletHost;
}

/** `output` is used in Events and logs. */
export interface HandlerOutcome {
  readonly ok: boolean;
  readonly output: string;
  /** Marks a success that deserves a warning. */
  readonly isDoubtful?: true;
  /** The egress guard denied the connection. `output` then contains no pod data, so it is safe to show in an Event. */
  readonly isRefused?: true;
  /** The handler could not run, so the failure says nothing about the container. */
  readonly isUnknown?: true;
  /** The server responded, but with an error status. */
  readonly isErrorStatus?: true;
  /** The server answered an HTTPS request without TLS. */
  readonly isNotTls?: true;
}

const outputBytesMax = 10 * 1024;
const redirectsMax = 10;
const redirectStatuses: ReadonlySet<number> = new Set([301, 302, 303, 307, 308]);

const probeAttempts = 3;

class UnknownPortError extends Error {}

/** Expands the container's literal variables in the command, and retries a probe that could not run. Never rejects. */
export async function runProbe(
  dependencies: HandlerDependencies,
  probe: ProbeOrHookHandler,
  target: HandlerTarget,
): Promise<HandlerOutcome> {
  try {
    const handler = probe.exec ? { exec: expandCommand(probe.exec, target.container) } : probe;
    for (let attempt = 1; ; attempt++) {
      const outcome = await runHandler(dependencies, handler, target);
      if (!outcome.isUnknown || attempt === probeAttempts) return outcome;
    }
  } catch (error) {
    return { ok: false, output: errorMessage(error), isUnknown: true };
  }
}

function expandCommand({ command = [] }: ExecAction, { env = [] }: Container): ExecAction {
  const values = new Map(env.map(({ name, value = "" }) => [name, value]));
  const expander = new VariableExpander();
  return { command: command.map((word) => expander.expand(word, (name) => values.get(name))) };
}

/** An HTTP hook succeeds with any response, and is repeated without TLS if the server has none. Never rejects. */
export async function runHook(
  dependencies: HandlerDependencies & { readonly events?: KubeletEvents },
  hook: ProbeOrHookHandler,
  target: HandlerTarget,
): Promise<HandlerOutcome> {
  const outcome = await runHandler(dependencies, hook, { ...target, userAgent: "kube-lifecycle" });
  if (outcome.isErrorStatus) return { ok: true, output: "" };
  if (!outcome.isNotTls || hook.httpGet?.scheme !== "HTTPS") return outcome;
  const httpHeaders = hook.httpGet.httpHeaders?.filter(({ name }) => name.toLowerCase() !== "authorization");
  const fallback = await runHook(dependencies, { httpGet: { ...hook.httpGet, scheme: "HTTP", httpHeaders } }, target);
  if (!fallback.ok) return outcome;
  const message = `A hook of container ${target.container.name} was sent without TLS. Set its scheme to HTTP.`;
  dependencies.events?.pod(target.pod, "Warning", "LifecycleHTTPFallback", message);
  return fallback;
}

/** Never rejects: an error is a failed outcome. */
export async function runHandler(
  dependencies: HandlerDependencies,
  handler: ProbeOrHookHandler,
  target: HandlerTarget,
): Promise<HandlerOutcome> {
  try {
    if (handler.exec) return await runExec(dependencies, handler.exec.command ?? [], target);
    if (handler.httpGet) return await runHttp(dependencies, handler.httpGet, target);
    if (handler.tcpSocket) return await runTcp(dependencies, handler.tcpSocket, target);
    if (handler.grpc) return await runGrpc(dependencies, handler.grpc, target);
    if (handler.sleep) await runSleep(dependencies, Number(handler.sleep.seconds), target.timeoutMs);
    return { ok: true, output: "" };
  } catch (error) {
    if (error instanceof NotTlsError) return { ok: false, output: error.message, isNotTls: true };
    if (handler.exec || error instanceof UnknownPortError)
      return { ok: false, output: errorMessage(error), isUnknown: true };
    return { ok: false, output: errorMessage(error), ...(error instanceof EgressDeniedError && { isRefused: true }) };
  }
}

async function runExec(
  { world, runtime }: HandlerDependencies,
  command: readonly string[],
  { containerId, timeoutMs }: HandlerTarget,
): Promise<HandlerOutcome> {
  const session = await runtime.exec(containerId, { command, tty: false, stdin: false, timeoutMs });
  const late = Promise.withResolvers<"late">();
  const cancel = world.clock.after(timeoutMs, () => late.resolve("late"));
  try {
    const done = Promise.all([
      session.exited,
      readText(session.stdout, outputBytesMax),
      readText(session.stderr, outputBytesMax),
    ]);
    const result = await Promise.race([done, late.promise]);
    if (result === "late") {
      // `close` kills the process. Any later output or error from the process does not matter.
      done.catch(() => undefined);
      const what = JSON.stringify(command.join(" "));
      return { ok: false, output: `command timed out: ${what} timed out after ${timeoutMs / 1000}s` };
    }
    const [exitCode, stdout, stderr] = result;
    return { ok: exitCode === 0, output: stdout + stderr };
  } finally {
    cancel();
    session.close();
  }
}

/** Reads the stream to its end, even past the limit, so that the process is not blocked. */
export async function readText(stream: ReadableStream<Uint8Array>, bytesMax: number): Promise<string> {
  const decoder = new TextDecoder();
  let text = "";
  let bytes = 0;
  for await (const chunk of stream) {
    if (bytes < bytesMax) text += decoder.decode(chunk.subarray(0, bytesMax - bytes), { stream: true });
    bytes += chunk.length;
  }
  return text + decoder.decode();
}

async function runHttp(
  { host }: HandlerDependencies,
  action: HTTPGetAction,
  target: HandlerTarget,
): Promise<HandlerOutcome> {
  let request = httpRequestOf(action, target);
  for (let redirects = 0; ; redirects++) {
    const { status, body, location } = await host.httpGet(await pinned(host, request, target));
    const next = location && redirectStatuses.has(status) ? new URL(location, request.url) : undefined;
    if (next?.hostname === new URL(request.url).hostname) {
      if (redirects + 1 >= redirectsMax) throw new Error(`Get "${location}": stopped after ${redirectsMax} redirects`);
      request = { ...request, url: next.href };
      continue;
    }
    // As upstream, a redirect that is not followed counts as success, because this server did respond.
    if (status >= 300 && status < 400)
      return { ok: true, isDoubtful: true, output: `Probe terminated redirects, Response body: ${body}` };
    if (status >= 200 && status < 300) return { ok: true, output: body };
    return { ok: false, output: `HTTP probe failed with statuscode: ${status}`, isErrorStatus: true };
  }
}

/** Replaces the request's host with its checked address. The `Host` header keeps the original name. */
async function pinned(host: KubeletHost, request: HttpProbeRequest, target: HandlerTarget): Promise<HttpProbeRequest> {
  const url = new URL(request.url);
  const name = url.hostname.replace(/^\[|\]$/g, "");
  const port = Number(url.port || (url.protocol === "https:" ? 443 : 80));
  const address = await addressOf(host, { name, port }, target);
  if (address === name) return request;
  const hasHost = request.headers.some((each) => each.name.toLowerCase() === "host");
  const headers = hasHost ? request.headers : [...request.headers, { name: "Host", value: url.host }];
  return { ...request, headers, url: `${url.protocol}//${joinHostPort(address, port)}${url.pathname}${url.search}` };
}

/**
 * Returns the address to connect to for `name`. A `hostNetwork` pod can reach everything that the kubelet can, so it
 * needs no egress check.
 */
async function addressOf(
  { egress }: KubeletHost,
  { name, port }: { readonly name: string; readonly port: number },
  { pod, podIp }: HandlerTarget,
): Promise<string> {
  // A socket would treat an empty host as localhost.
  if (name === "") throw new Error("the pod has no address");
  if (egress === undefined || name === podIp || pod.spec?.hostNetwork) return name;
  try {
    return await egress.resolve({ host: name, port, namespace: pod.metadata.namespace! });
  } catch (error) {
    if (!(error instanceof EgressDeniedError)) throw error;
    throw new EgressDeniedError(`${error.message}; remove the host field to reach the pod itself, or set hostNetwork`);
  }
}

export function httpRequestOf(
  action: HTTPGetAction,
  { container, podIp, timeoutMs, userAgent = "kube-probe" }: HandlerTarget,
): HttpProbeRequest {
  const scheme = (action.scheme ?? "HTTP").toLowerCase();
  const host = action.host || podIp;
  const authority = host.includes(":") ? `[${host}]` : host;
  // As upstream, the path may be a URL, whose scheme and host are ignored.
  const path = (action.path ?? "/").replace(/^(https?:)?\/\/[^/?#]+/i, "");
  const url = `${scheme}://${authority}:${resolveContainerPort(container, action.port)}${path.startsWith("/") ? path : `/${path}`}`;
  const given = action.httpHeaders ?? [];
  const has = (name: string) => given.some((each) => each.name.toLowerCase() === name);
  const defaults = [
    { name: "User-Agent", value: `${userAgent}/${kubernetesRelease.major}.${kubernetesRelease.minor}` },
    { name: "Accept", value: "*/*" },
  ].filter(({ name }) => !has(name.toLowerCase()));
  // An empty value disables a default header.
  const isSent = ({ name, value }: HTTPHeader) => value !== "" || !/^(accept|user-agent)$/i.test(name);
  return { url, headers: [...given.filter(isSent), ...defaults], timeoutMs };
}

async function runTcp(
  { host }: HandlerDependencies,
  action: TCPSocketAction,
  target: HandlerTarget,
): Promise<HandlerOutcome> {
  const { container, podIp, timeoutMs } = target;
  const port = resolveContainerPort(container, action.port);
  const address = await addressOf(host, { name: action.host || podIp, port }, target);
  await host.connectTcp({ host: address, port, timeoutMs });
  return { ok: true, output: "" };
}

async function runGrpc(
  { host }: HandlerDependencies,
  action: GRPCAction,
  target: HandlerTarget,
): Promise<HandlerOutcome> {
  const serving = 1;
  const { port, service = "" } = action;
  const address = await addressOf(host, { name: target.podIp, port }, target);
  const status = await host.checkGrpc({ host: address, port, service, timeoutMs: target.timeoutMs });
  return status === serving
    ? { ok: true, output: "service healthy" }
    : { ok: false, output: `service unhealthy (responded with "${grpcStatusNames[status] ?? status}")` };
}

const grpcStatusNames = ["UNKNOWN", "SERVING", "NOT_SERVING", "SERVICE_UNKNOWN"];

function runSleep({ world }: HandlerDependencies, seconds: number, timeoutMs: number): Promise<void> {
  return new Promise((resolve) => void world.clock.after(Math.min(seconds * 1000, timeoutMs), resolve));
}

/** `port` is a number, a number in a string, or the name of one of the container's ports. */
export function resolveContainerPort(container: Container, port: string | number): number {
  if (typeof port === "number") return port;
  const named = container.ports?.find(({ name }) => name === port);
  if (named) return named.containerPort;
  const number = Number(port);
  if (Number.isInteger(number) && number > 0) return number;
  throw new UnknownPortError(
    `couldn't find port: ${JSON.stringify(port)} in container ${JSON.stringify(container.name)}`,
  );
}
