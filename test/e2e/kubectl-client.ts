/** The versions of kubectl on this machine. Each has its own home directory, namespace and kubeconfig. */
import { kubernetesRelease } from "#api/index.ts";
import { existsSync, mkdirSync, mkdtempSync, readFileSync, realpathSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { dirname, join } from "node:path";
import { eventually } from "../support/eventually.ts";
import { kubectlEnv } from "../support/kubectl-env.ts";
import { type Cluster, kubectlPath, run } from "./harness.ts";
import type { RunResult } from "#scripts/run.ts";

export interface KubectlVersion {
  /** For example `1.36`. */
  readonly label: string;
  readonly minor: number;
  readonly path: string;
}

const oldestMinor = 27;
const newestMinor = kubernetesRelease.minor;

/** Finds kubectl in KUBUN_KUBECTL and on the PATH, plus any `kubectl.1.<minor>` in the same directory. */
export async function findKubectls(): Promise<{ readonly found: readonly KubectlVersion[]; readonly absent: string }> {
  const onPath = Bun.which("kubectl");
  const directory = onPath ? dirname(realpathSync(onPath)) : undefined;
  const candidates = [kubectlPath, onPath ? realpathSync(onPath) : undefined];
  for (let minor = oldestMinor; minor <= newestMinor; minor++) {
    if (directory) candidates.push(join(directory, `kubectl.1.${minor}`));
  }
  const byMinor = new Map<number, KubectlVersion>();
  for (const path of candidates) {
    if (!path || !existsSync(path)) continue;
    const minor = await clientMinor(path);
    if (minor !== undefined && !byMinor.has(minor)) byMinor.set(minor, { label: `1.${minor}`, minor, path });
  }
  const absent: string[] = [];
  for (let minor = oldestMinor; minor <= newestMinor; minor++) if (!byMinor.has(minor)) absent.push(`1.${minor}`);
  return { found: [...byMinor.values()].sort((a, b) => b.minor - a.minor), absent: absent.join(", ") };
}

async function clientMinor(path: string): Promise<number | undefined> {
  // Without this variable, a kubectl wrapper may query the ambient cluster and pick another version.
  const env = { KUBECONFIG: "/dev/null" };
  const { stdout } = await run([path, "version", "--client", "-o", "json"], { env });
  return Number(/"minor": "(\d+)/.exec(stdout)?.[1] ?? NaN) || undefined;
}

/** kubectl uses every core at startup, so more parallelism does not help. */
const processesMax = 4;
let free = processesMax;
const waiting: (() => void)[] = [];

async function inTurn<T>(work: () => Promise<T>): Promise<T> {
  if (free > 0) free -= 1;
  else await new Promise<void>((resolve) => waiting.push(resolve));
  try {
    return await work();
  } finally {
    const next = waiting.shift();
    if (next) next();
    else free += 1;
  }
}

/**
 * kubectl 1.30 to 1.33 read from the exec WebSocket before creating its streams. On a busy machine they drop the first
 * messages and log that (kubernetes/kubernetes#131189). A server cannot prevent this, so such a run is retried once.
 */
async function withAllMessages(minor: number, start: () => Promise<RunResult>): Promise<RunResult> {
  const result = await start();
  const hasDropped = minor <= 33 && (result.stderr + result.stdout).includes("Unknown stream id");
  return hasDropped ? start() : result;
}

interface RunOptions {
  readonly stdin?: string;
  readonly env?: Readonly<Record<string, string>>;
}

export class Kubectl {
  readonly version: KubectlVersion;
  readonly namespace: string;
  readonly directory: string;
  readonly #home = mkdtempSync(join(tmpdir(), "kubun-kubectl-"));
  readonly #kubeconfig = join(this.#home, "kubeconfig");

  constructor(cluster: Cluster, version: KubectlVersion) {
    this.version = version;
    this.namespace = `k${version.minor}`;
    this.directory = join(this.#home, "files");
    mkdirSync(this.directory);
    writeFileSync(this.#kubeconfig, readFileSync(cluster.kubeconfig), { mode: 0o600 });
  }

  get minor(): number {
    return this.version.minor;
  }

  /** Creates a namespace and makes it the current one. */
  async prepare(): Promise<void> {
    await this.must(`create namespace ${this.namespace}`);
    await this.must(`config set-context --current --namespace=${this.namespace}`);
  }

  [Symbol.dispose](): void {
    rmSync(this.#home, { recursive: true, force: true });
  }

  run(command: string | readonly string[], options: RunOptions = {}): Promise<RunResult> {
    return this.#run(this.#argv(command), options);
  }

  /** Returns stdout. Throws if kubectl fails. */
  async must(command: string | readonly string[], options: RunOptions = {}): Promise<string> {
    const { code, stdout, stderr } = await this.run(command, options);
    if (code !== 0) throw new Error(`kubectl ${splitArguments(command).join(" ")}: code ${code}\n${stderr}${stdout}`);
    return stdout;
  }

  /** Returns stderr. Throws if kubectl succeeds. */
  async fails(command: string | readonly string[], options: RunOptions = {}): Promise<string> {
    const { code, stdout, stderr } = await this.run(command, options);
    if (code === 0)
      throw new Error(`kubectl ${splitArguments(command).join(" ")} should have failed\n${stderr}${stdout}`);
    return stderr;
  }

  /** Returns one field of an object or list. */
  value(what: string, path: string): Promise<string> {
    return this.must([...splitArguments(`get ${what}`), "-o", `jsonpath=${path}`]);
  }

  start(command: string | readonly string[], options: { readonly env?: Record<string, string> } = {}): KubectlProcess {
    return new KubectlProcess(this.#argv(command), { ...this.#environment(), ...options.env });
  }

  /** Runs kubectl in a terminal, types `typed`, and returns the terminal output. */
  async inTerminal(command: string, typed = ""): Promise<RunResult> {
    const line = this.#argv(command).map(quoted).join(" ");
    return this.#run(["script", "-qec", line, "/dev/null"], { stdin: typed });
  }

  file(name: string, text: string, mode = 0o644): string {
    const path = join(this.directory, name);
    mkdirSync(dirname(path), { recursive: true });
    writeFileSync(path, text, { mode });
    return path;
  }

  #run(argv: readonly string[], options: RunOptions): Promise<RunResult> {
    const env = { ...kubectlEnv, ...this.#environment(), ...options.env };
    return withAllMessages(this.minor, () => inTurn(() => run(argv, { ...options, env })));
  }

  #argv(command: string | readonly string[]): string[] {
    return [this.version.path, ...splitArguments(command)];
  }

  #environment(): Record<string, string> {
    // kubectl is so short-lived that garbage collection is wasted time.
    return { KUBECONFIG: this.#kubeconfig, HOME: this.#home, KUBE_EDITOR: "", LC_ALL: "C", GOGC: "off" };
  }
}

/** A kubectl that runs until it is stopped. */
export class KubectlProcess {
  readonly #child: Bun.Subprocess<"pipe", "pipe", "pipe">;
  readonly #read: Promise<unknown>;
  stdout = "";
  stderr = "";

  constructor(argv: readonly string[], env: Readonly<Record<string, string>>) {
    this.#child = Bun.spawn([...argv], {
      stdin: "pipe",
      stdout: "pipe",
      stderr: "pipe",
      env: { ...process.env, ...env },
    });
    const follow = async (stream: ReadableStream<Uint8Array>, add: (text: string) => void) => {
      const decoder = new TextDecoder();
      for await (const chunk of stream) add(decoder.decode(chunk, { stream: true }));
    };
    this.#read = Promise.all([
      follow(this.#child.stdout, (text) => (this.stdout += text)),
      follow(this.#child.stderr, (text) => (this.stderr += text)),
    ]);
  }

  /** Waits until the output matches `pattern`, and returns the match. */
  prints(pattern: RegExp): Promise<RegExpExecArray> {
    const all = () => `${this.stdout}\n${this.stderr}`;
    return eventually(`${pattern} is printed`, async () => pattern.exec(all()) ?? undefined).catch((error: Error) => {
      throw new Error(`${error.message}, but:\n${all()}`);
    });
  }

  write(text: string): void {
    void this.#child.stdin.write(text);
    void this.#child.stdin.flush();
  }

  closeInput(): void {
    void this.#child.stdin.end();
  }

  /** Waits for kubectl to exit, and returns the exit code. */
  async ended(): Promise<number> {
    const code = await this.#child.exited;
    await this.#read;
    return code;
  }

  async [Symbol.asyncDispose](): Promise<void> {
    this.#child.kill("SIGKILL");
    await this.ended();
  }
}

/** Splits at spaces, but not inside single quotes. */
export function splitArguments(command: string | readonly string[]): readonly string[] {
  if (typeof command !== "string") return command;
  return [...command.matchAll(/(?:'[^']*'|[^\s'])+/g)].map(([word]) => word.replaceAll("'", ""));
}

const quoted = (word: string): string => `'${word.replaceAll("'", "'\\''")}'`;

export interface KubectlCase {
  readonly name: string;
  /** The oldest minor version that has the command or the flag. */
  readonly since?: number;
  /** Run the case with every version, because their requests differ. */
  readonly differs?: true;
  run(k: Kubectl): Promise<void>;
}
