/** The terminal simulates a computer outside the cluster, with kubectl, curl and the editor's files. */
import { kubernetesTag } from "#api/index.ts";
import { type Io, PathNotFoundError, runKubectl, UsageError } from "#cli/portable/index.ts";
import type { Language } from "#dashboard/model/index.ts";
import type { Cluster, Fetch } from "#lab/library/public.ts";
import { type Clock, getKey, setKey, sleep, untilAborted } from "#lib/base/index.ts";
import { type EditorFiles, isFileName, playgroundLimits } from "../scenario.ts";
import {
  type ShellInvocation,
  shellPrograms,
  runShellLine,
  type ShellStreams,
  type ShellHost,
} from "../shell/index.ts";
import { texts } from "../texts.ts";
import { reachableMachineOf } from "./diagram.ts";
import { openPodShell, type PodShell } from "./pod-shell.ts";
import { type ProblemReporter, settledProblems } from "./status-command.ts";

export interface TerminalLineOptions {
  readonly reportProblems: ProblemReporter;
  readonly cluster: Cluster;
  /** Reports the cluster's time, but waits in real time. */
  readonly clock: Clock;
  /** Time cannot be skipped in slow motion. */
  readonly isSlowMotion: boolean;
  readonly language: Language;
  readonly visit: Fetch;
  /** Called for each request through `kubectl proxy` that succeeds. */
  readonly onProxied: (request: Request) => void;
  readonly streams: ShellStreams;
  readonly signal: AbortSignal;
  readonly files: EditorFiles;
  readonly onFile: (name: string, text: string) => void;
  readonly startScript: (name: string, source: string) => void;
}

const apiServer = "https://kubernetes.default.svc";
const proxyOrigin = /^http:\/\/(localhost|127\.0\.0\.1):8001(?=\/)/;

/** kubectl commands that tutorials use but that are not built in, with what to do instead. */
const missingCommands = new Map([
  ["edit", 'Write the object in the editor, and run "kubectl apply -f FILE".'],
  ["port-forward", 'Click the Service in the picture, or run "kubectl exec POD -- curl localhost".'],
]);

/** Holds what lasts from one line to the next: variables, `kubectl proxy`, and a shell in a pod. */
export class Terminal {
  readonly #variables: Record<string, string> = Object.create(null);
  #isProxying = false;
  #podShell: PodShell | undefined;

  /** Returns the exit code. */
  async run(line: string, options: TerminalLineOptions): Promise<number> {
    this.#variables["LANG"] = options.language;
    const system = this.#systemOf(options);
    const podShell = this.#podShell;
    if (podShell === undefined) return runShellLine(system, this.#variables, line, options.streams);
    const { exitCode, isClosed } = await podShell.run(
      line,
      (args, streams) => kubectl({ ...streams, args, system }, options),
      options.streams,
    );
    if (isClosed) this.#podShell = undefined;
    return exitCode;
  }

  #systemOf(options: TerminalLineOptions): ShellHost {
    const { cluster, clock, signal, onFile, startScript } = options;
    const files = { ...options.files };
    const readFile = (path: string) => getKey(files, path.replace(/^\.\//, "")) as string | undefined;
    const runKubectlCommand = (call: ShellInvocation) => this.#kubectl(call, options);
    return {
      programs: {
        ...shellPrograms,
        kubectl: runKubectlCommand,
        agent: (call) => (call.args[0] === "status" ? showStatus(call, options) : runKubectlCommand(call)),
        minikube({ args: [command], out }) {
          if (command !== "ip")
            throw new Error('the playground already runs a cluster, and supports only "minikube ip"');
          out(`${reachableMachineOf(cluster.nodes).address}\n`);
        },
        node({ args: [name = ""] }) {
          const source = readFile(name);
          if (source === undefined) throw new PathNotFoundError(name);
          startScript(name, source);
        },
      },
      env: { HOSTNAME: "laptop" },
      signal,
      fetch: (input, init) => untilAborted(this.#fetch(input as URL, init, options), signal),
      lookup: (host) => cluster.nodes.find(({ name }) => name === host)?.address,
      now: () => cluster.clock.now(),
      sleep: (ms) => untilAborted(ms === Infinity ? new Promise(() => undefined) : sleep(clock, ms), signal),
      readFile,
      listFiles: () => Object.keys(files).sort(),
      writeFile(name, text) {
        if (!isFileName(name)) throw new Error(`${name}: use a plain file name, such as web.yaml`);
        if (readFile(name) === undefined && Object.keys(files).length >= playgroundLimits.files)
          throw new Error(`the editor is limited to ${playgroundLimits.files} files`);
        setKey(files, name, text);
        onFile(name, text);
      },
    };
  }

  async #fetch(url: URL, init: RequestInit | undefined, options: TerminalLineOptions): Promise<Response> {
    const { cluster, visit, onProxied } = options;
    if (!proxyOrigin.test(url.href)) return visit(url, init);
    if (!this.#isProxying) throw new Error('connection refused; run "kubectl proxy" first');
    const request = new Request(url.href.replace(proxyOrigin, apiServer), init);
    const response = await cluster.fetch(request);
    if (response.ok) onProxied(request);
    return response;
  }

  async #kubectl(call: ShellInvocation, options: TerminalLineOptions): Promise<number> {
    const { args, out, system } = call;
    const [command = ""] = args;
    const advice = missingCommands.get(command);
    if (advice) throw new Error(`this small kubectl has no "${command}". ${advice}`);
    if (command === "version") out(`Client Version: ${kubernetesTag}\nServer Version: ${kubernetesTag}\n`);
    else if (command === "proxy") {
      this.#isProxying = true;
      out("Starting to serve on 127.0.0.1:8001\nThe proxy runs in the background, so you need no second terminal.\n");
    } else {
      const opened = await openPodShell(
        args,
        (words, streams) => kubectl({ ...streams, args: words, system }, options),
        call,
      );
      if (opened === undefined) return kubectl(call, options);
      if (typeof opened === "number") return opened;
      this.#podShell = opened;
    }
    return 0;
  }
}

async function showStatus({ args, out }: ShellInvocation, options: TerminalLineOptions): Promise<number> {
  const { reportProblems, cluster, clock, signal, isSlowMotion } = options;
  const [line, namespace] = /^status(?: (?:-n|--namespace)[ =](\S+))?$/.exec(args.join(" ")) ?? [];
  if (line === undefined) throw new Error('the playground supports only "agent status [-n NAMESPACE]"');

  const report = isSlowMotion
    ? reportProblems(cluster.client, { namespace, signal }, { nowMs: clock.now() })
    : settledProblems(cluster, reportProblems, { namespace, signal });
  const problems = await untilAborted(report, signal).catch(explain);
  out(problems.join("\n") || "No problems.\n");
  if (isSlowMotion) out(`${texts[options.language].statusInSlowMotion}\n`);
  return problems.length > 0 ? 1 : 0;
}

const kubectl = (call: ShellInvocation, options: TerminalLineOptions): Promise<number> =>
  runKubectl(ioOf(call, options), call.args);

function ioOf({ input, out, error, system }: ShellInvocation, { cluster, clock, signal }: TerminalLineOptions): Io {
  const decoders = { stdout: new TextDecoder(), stderr: new TextDecoder() };
  const readText = async (path: string) => {
    if (path.includes("://"))
      throw new UsageError("the playground cannot reach other hosts; paste the file into the editor");
    const text = system.readFile(path);
    if (text === undefined) throw new PathNotFoundError(path);
    return text;
  };
  return {
    out,
    error,
    write: async (bytes, to = "stdout") =>
      (to === "stdout" ? out : error)(decoders[to].decode(bytes, { stream: true })),
    interactive: false,
    canAsk: false,
    ask: async () => "",
    readStdin: async () => input,
    async *streamStdin() {
      yield new TextEncoder().encode(input);
    },
    detach: () => undefined,
    signal,
    clock,
    files: {
      manifestsAt: async (path) => (isCurrentDirectory(path) ? system.listFiles(path).filter(isManifest) : [path]),
      readText,
      filesAt: async (path) => (isCurrentDirectory(path) ? system.listFiles(path) : [path]),
      readBytes: async (path) => new TextEncoder().encode(await readText(path)),
    },
    connect: async () => ({
      server: apiServer,
      kubeconfig: "",
      credentials: {},
      namespace: undefined,
      userAgent: "kubectl",
      transport: (request) => untilAborted(cluster.fetch(request), request.signal).catch(explain),
      openSocket: (path, protocol) =>
        untilAborted(cluster.openSocket(path, { protocol, signal }), signal).catch(explain),
    }),
  };
}

const isCurrentDirectory = (path: string): boolean => /^\.\/?$/.test(path);
const isManifest = (name: string): boolean => /\.(json|ya?ml)$/.test(name);

/** A failed connection throws TypeError, which the command would otherwise treat as a bug. */
function explain(error: unknown): never {
  throw error instanceof TypeError
    ? new UsageError(`${error.message}; switch on a control plane node`, { cause: error })
    : error;
}
