/** Runs image functions as the container processes of a simulated runtime. */
import type { Pod } from "#api/types/core.v1.ts";
import { type Cancel, errorMessage, getKey, joinHostPort, untilAborted, type World } from "#lib/base/index.ts";
import type { InMemoryKubeletHost, KubeletHost } from "#node/kubelet/index.ts";
import {
  type ContainerConfig,
  type ContainerScript,
  createSimulatedRuntime,
  type Runtime,
  type SandboxConfig,
  type ScriptedProcess,
  type SimulatedRuntime,
  stubScripts,
} from "#node/runtime/index.ts";
import { millisecondsOf } from "../duration.ts";
import type { ClusterOptions, Container, Handler, Image } from "../types.ts";
import { containerFiles } from "./container-files.ts";
import { withMethodOverrides } from "./messages.ts";
import { NetworkError } from "./network.ts";
import { type NodeRouting, portFromUrl } from "./routing.ts";
import { pendingForever } from "./context.ts";

export interface SimulatedContainersOptions extends Pick<ClusterOptions, "images" | "defaultImage" | "onMessage"> {
  readonly world: World;
  readonly host: InMemoryKubeletHost;
  readonly node: { readonly name: string; readonly address: string };
  readonly podCidr: () => string | undefined;
  readonly findPod: (uid: string) => Pod | undefined;
  readonly routing: () => NodeRouting;
}

/** Handlers registered by a container's image function. */
interface Handlers {
  exec: Parameters<Container["onExec"]>[0];
  terminate?: Parameters<Container["onTerminate"]>[0];
  isServing: boolean;
}

interface Launch {
  readonly config: ContainerConfig;
  readonly sandbox: SandboxConfig;
  readonly process: ScriptedProcess;
  readonly signal: AbortSignal;
  readonly handlers: Handlers;
}

export class SimulatedContainers {
  readonly runtime: SimulatedRuntime;
  readonly #options: SimulatedContainersOptions;
  /** Keyed by `address:port`. Only the port `any` can have several listeners. */
  readonly #listeners = new Map<string, Set<Handler>>();
  readonly #sandboxes = new WeakMap<ContainerConfig, SandboxConfig>();

  constructor(options: SimulatedContainersOptions) {
    this.#options = options;
    this.runtime = createSimulatedRuntime({
      world: options.world,
      podCidr: options.podCidr,
      registry: (reference) =>
        this.#imageOf(reference)
          ? stubScripts.registry()
          : { error: `${reference}: not found in the simulated registry` },
      script: (config, sandbox) => this.#scriptOf(config, sandbox),
    });
  }

  listenerAt(address: string, port: number | "any"): Handler | undefined {
    return this.#listeners.get(joinHostPort(address, port))?.values().next().value;
  }

  /** Implements `KubeletHost.listeners`. A stub accepts connections on any port, so its ports are unknown. */
  readonly listenersOf: NonNullable<KubeletHost["listeners"]> = async (podUid) => {
    const prefix = `${this.#options.findPod(podUid)?.status?.podIP}:`;
    const ports = [...this.#listeners.keys()].flatMap((key) =>
      key.startsWith(prefix) ? key.slice(prefix.length) : [],
    );
    return ports.includes("any") ? undefined : ports.map((port) => ({ address: "0.0.0.0", port: Number(port) }));
  };

  /** Wraps the runtime to report container starts and stops to `onMessage`. */
  observed(runtime: Runtime): Runtime {
    const { onMessage, node } = this.#options;
    if (onMessage === undefined) return runtime;
    const announce = async (verb: string, id: string) => {
      const { podNamespace: namespace, podName: name } = this.#sandboxes.get(this.runtime.configOf(id))!;
      const from = { component: "kubelet", node: node.name } as const;
      await onMessage({ from, to: { ...from, component: "runtime" }, verb, resource: "pods", namespace, name });
    };
    return withMethodOverrides(runtime, {
      startContainer: (id) => announce("start", id).then(() => runtime.startContainer(id)),
      stopContainer: (id, graceSeconds) => announce("stop", id).then(() => runtime.stopContainer(id, graceSeconds)),
    });
  }

  #imageOf(reference: string): Image | undefined {
    const { images = {}, defaultImage = this.#standIn } = this.#options;
    const name = reference.replace(/(:[^/@]*)?(@.*)?$/, "");
    const listed =
      typeof images === "function"
        ? images(reference)
        : (getKey(images, reference) ?? getKey(images, reference.split("@")[0]) ?? getKey(images, name));
    const found = (listed ?? defaultImage) as Image | "missing";
    return found === "missing" ? undefined : found;
  }

  readonly #standIn: Image = async (container) => {
    const { name, image, pod } = container;
    const { spec } = this.#options.findPod(pod.uid) ?? {};
    const asInit = spec?.initContainers?.find((each) => each.name === name);
    const isTask = (asInit ?? spec)?.restartPolicy !== "Always";
    container.log(`This container is simulated. The program of ${image} does not run.`);
    container.onExec(() => ({ exitCode: 0, stderr: "This container is simulated, and runs no commands.\n" }));
    if (isTask) await container.sleep("1s");
    else container.serve("any", () => new Response(`Hello from ${pod.name} (${image})\n`));
  };

  #scriptOf(config: ContainerConfig, sandbox: SandboxConfig): ContainerScript {
    const handlers: Handlers = {
      exec: ([name]) => ({ exitCode: 127, stderr: `${name}: not found\n` }),
      isServing: false,
    };
    this.#sandboxes.set(config, sandbox);
    return {
      exec: (command, stdin) =>
        Promise.try(handlers.exec, command, stdin).catch((error: unknown) => ({
          exitCode: 1,
          stderr: `${errorMessage(error)}\n`,
        })),
      run: (process) => {
        const ending = new AbortController();
        const container = this.#containerOf({ config, sandbox, process, handlers, signal: ending.signal });
        const run = async (program: () => Promise<number | undefined>): Promise<void> => {
          const code = await program().catch((error: unknown) => {
            container.log((error instanceof Error && error.stack) || errorMessage(error));
            return 1;
          });
          if (code !== undefined) process.exit(code);
        };
        const main = async () => {
          const result = await this.#imageOf(config.image)!(container);
          if (typeof result === "number") return result;
          return handlers.isServing ? undefined : 0;
        };
        // Defer the start, because the runtime must receive the handlers below before the process can exit.
        queueMicrotask(() => void run(main));
        return {
          onExit: () => ending.abort(new NetworkError("connection reset by peer")),
          onTerminate: () =>
            void run(async () => {
              await handlers.terminate?.();
              return handlers.terminate ? 0 : 143;
            }),
        };
      },
    };
  }

  #containerOf({ config, sandbox, process, signal, handlers }: Launch): Container {
    const { world, host, node } = this.#options;
    const address = process.address ?? node.address;
    const files = containerFiles(host, config);
    const held = new Set<Cancel>();
    signal.addEventListener("abort", () => held.forEach((release) => release()));
    const whileAlive =
      <A extends unknown[]>(action: (...values: A) => void) =>
      (...values: A): void =>
        signal.aborted ? undefined : action(...values);
    const log = whileAlive((text: string) => {
      for (const line of String(text).split("\n")) process.log(line, "stdout");
    });
    return {
      name: config.name,
      image: config.image,
      command: [...config.command, ...config.args],
      env: { HOSTNAME: sandbox.hostname, ...Object.fromEntries(config.env.map(({ name, value }) => [name, value])) },
      pod: { name: sandbox.podName, namespace: sandbox.podNamespace, uid: sandbox.podUid, address },
      nodeName: node.name,
      signal,
      log,
      readFile: files.readFile,
      listFiles: files.listFiles,
      lookup: (name) => this.#options.routing()?.resolve(name, sandbox.dns.searches),
      writeFile: whileAlive(files.writeFile),
      removeFile: whileAlive(files.removeFile),
      now: () => new Date(world.clock.now()),
      exit: (code) => process.exit(code),
      onExec(handler) {
        handlers.exec = (...values) => untilAborted(Promise.try(handler, ...values), signal);
      },
      onTerminate: (handler) => {
        handlers.terminate = handler;
      },
      sleep: (duration) =>
        new Promise((resolve) => {
          if (signal.aborted || duration === Infinity) return;
          const cancel = world.clock.after(millisecondsOf(duration), () => {
            held.delete(cancel);
            resolve();
          });
          held.add(cancel);
        }),
      fetch: async (input, init) => {
        if (signal.aborted) return pendingForever();
        const response = this.#fetch(new Request(input as string, init), address, sandbox.dns.searches);
        return response.finally(() => signal.aborted && pendingForever());
      },
      serve: whileAlive((port, handler) => {
        const answer = async (request: Request): Promise<Response> => {
          try {
            return await handler(request);
          } catch (error) {
            log(errorMessage(error));
            return new Response("Internal Server Error\n", { status: 500 });
          }
        };
        held.add(this.#listen(address, port, (request) => untilAborted(answer(request), signal)));
        handlers.isServing = true;
      }),
      use: whileAlive((usage) => {
        const { memoryLimitBytes } = this.runtime.configOf(process.id).resources;
        if (memoryLimitBytes > 0 && (usage.memoryBytes ?? 0) > memoryLimitBytes) process.exit(137, "OOMKilled");
        else this.runtime.setUsage(process.id, usage);
      }),
    };
  }

  async #fetch(request: Request, from: string, searches: readonly string[]): Promise<Response> {
    const url = new URL(request.url);
    const routing = this.#options.routing();
    const address = ["localhost", "127.0.0.1"].includes(url.hostname) ? from : routing.resolve(url.hostname, searches);
    if (address === undefined) throw new NetworkError(`lookup ${url.hostname}: no such host`);
    return routing.connect(from, address, portFromUrl(url))(request);
  }

  #listen(address: string, port: number | "any", handler: Handler): Cancel {
    const key = joinHostPort(address, port);
    const listeners = this.#listeners.get(key) ?? new Set();
    if (listeners.size > 0 && port !== "any") throw new Error(`listen tcp :${port}: bind: address already in use`);
    this.#listeners.set(key, listeners.add(handler));
    return () => {
      listeners.delete(handler);
      if (listeners.size === 0) this.#listeners.delete(key);
    };
  }
}
