/** Manages a node's subprocesses, and provides `start` and `health` helpers for the components that own them. */
import type { Node } from "#api/types/core.v1.ts";
import type { NodeDialer } from "#cluster/reverse-tunnel/index.ts";
import { clusterFormat, raceTimeout } from "#lib/base/index.ts";
import type { ShutdownProgress } from "#node/kubelet/index.ts";
import type { OfflineMode } from "#node/offline-mode/index.ts";
import type { SubprocessStatus } from "../admin-socket/methods.ts";
import {
  defineHostComponent,
  type ComponentEnvironment,
  type ComponentHealthResult,
  type ComponentLifecycle,
  startedComponent,
  type StartedComponent,
} from "../components/component.ts";
import { type ComponentRunner, type ComponentStatus, ownRunner } from "../components/runner.ts";
import type { DetachedSubprocessName } from "../config/data-directory/sockets-file.ts";
import { hasDns, hasIngress, hasKubelet, hasServicesSubprocess } from "../config/features.ts";
import type { MetricsSource, SubprocessMethods, SubprocessName } from "../subprocesses/protocol.ts";
import { ServerSockets } from "../subprocesses/server-sockets.ts";
import { Subprocess, type SubprocessOptions } from "../subprocesses/subprocess.ts";
import { offlineMode } from "./offline-mode.host.ts";

/** Spawns the subprocesses early, so that they load their code while the other components start. */
export const subprocesses = defineHostComponent({
  name: "subprocesses",
  runsIn: "agent",
  needs: { runner: ownRunner, offlineMode },
  async start({ world, config, paths, runner, offlineMode }) {
    if (!hasIngress(config)) await offlineMode.discard("ingress");
    const all = new Subprocesses({ world, config, paths }, runner.restarts, offlineMode);
    // A previous agent may have left a process running for a feature that is now disabled.
    if (!hasDns(config)) all.sockets.services.completeHandover();
    if (!hasIngress(config)) all.sockets.ingress.completeHandover();
    if (hasKubelet(config)) all.open("kubelet");
    if (hasServicesSubprocess(config)) all.open("services");
    return startedComponent(all, () => all.stop());
  },
});

/** If a subprocess takes longer than this to respond, its components' health is reported as unknown. */
const statusMsMax = 4_000;

export class Subprocesses {
  readonly sockets: Readonly<Record<DetachedSubprocessName, ServerSockets>>;
  /** Components register their metrics readers here. The kubelet process serves the metrics. */
  readonly metricsSources = new Map<MetricsSource, () => string | Promise<string>>();
  /** Used by the kubelet process to reach other nodes. Set before that process starts its components. */
  dialer: NodeDialer | undefined;
  /** Whether the node was told to stop its pods. */
  isShuttingDown = false;
  readonly offlineMode: OfflineMode;
  readonly #environment: Omit<ComponentEnvironment, "print">;
  readonly #restarts: ReadonlyMap<string, number>;
  readonly #latest = new Map<SubprocessName, AnySubprocess>();
  #ejectedNodes: readonly string[] = [];

  /** @param restarts failure counts by component name, which is also the subprocess name */
  constructor(
    environment: Omit<ComponentEnvironment, "print">,
    restarts: ReadonlyMap<string, number>,
    offlineMode: OfflineMode,
  ) {
    const socketsOf = (name: DetachedSubprocessName) =>
      new ServerSockets(environment.paths, name, environment.world.log);
    this.sockets = { services: socketsOf("services"), ingress: socketsOf("ingress") };
    this.#environment = environment;
    this.#restarts = restarts;
    this.offlineMode = offlineMode;
    offlineMode.subscribe(() => this.#latest.forEach((subprocess) => this.#sendLinkState(subprocess)));
  }

  /** Returns the named subprocess, spawning it if it is not running. */
  open<Name extends SubprocessName>(
    name: Name,
    options: Partial<SubprocessOptions> = {},
  ): Subprocess<SubprocessMethods[Name]> {
    const subprocess = this.find(name) ?? this.#spawn(name, options);
    this.#latest.set(name, subprocess);
    void sendClusterFormat(subprocess);
    this.#sendLinkState(subprocess);
    if (name === "ingress") this.#setEjectedNodes(this.#ejectedNodes);
    return subprocess;
  }

  #spawn<Name extends SubprocessName>(
    name: Name,
    options: Partial<SubprocessOptions>,
  ): Subprocess<SubprocessMethods[Name]> {
    const { world, config } = this.#environment;
    const reachKubelet = (node: Node) => this.dialer!.toKubelet(node);
    const ownOptions: Record<SubprocessName, Partial<SubprocessOptions>> = {
      kubelet: { exclusiveMethods: { readMetrics: this.#readMetrics, reachKubelet } },
      services: { sockets: this.sockets.services, exclusiveMethods: { reportEjectedNodes: this.#setEjectedNodes } },
      ingress: { sockets: this.sockets.ingress },
    };
    const subprocess = new Subprocess<SubprocessMethods[Name]>(name, world.clock, {
      config,
      offlineMode: this.offlineMode.methodsFor(name),
      ...ownOptions[name],
      ...options,
    });
    // A crashed process cannot report that an ejected node is back.
    if (name === "services") void subprocess.ended.then(() => this.#setEjectedNodes([]));
    return subprocess;
  }

  readonly #setEjectedNodes = (names: readonly string[]): void => {
    this.#ejectedNodes = names;
    // The call fails only if the process exits, and its replacement receives the names on start.
    this.find("ingress")
      ?.call("useEjectedNodes", names)
      .catch(() => undefined);
  };

  /** Returns the named subprocess if it is running. */
  find<Name extends SubprocessName>(name: Name): Subprocess<SubprocessMethods[Name]> | undefined {
    const latest = this.#latest.get(name);
    return latest?.hasEnded === false ? (latest as Subprocess<SubprocessMethods[Name]>) : undefined;
  }

  /** Resolves once the running subprocesses write the same cluster format as this process. */
  async followClusterFormat(): Promise<void> {
    await Promise.all(Array.from(this.#latest.values(), sendClusterFormat));
  }

  list(): readonly SubprocessStatus[] {
    return [...this.#latest].map(([name, { pid }]) => ({ name, pid, restarts: this.#restarts.get(name) ?? 0 }));
  }

  /** Returns the component statuses of the agent's `runner` and of all subprocesses. */
  async componentsWith(runner: ComponentRunner): Promise<readonly ComponentStatus[]> {
    const answers = Array.from(this.#latest, ([name, subprocess]) => {
      const problems = [
        { code: "HealthUnknown", detail: `process ${subprocess.pid} did not respond in time` },
      ] as const;
      const late: readonly ComponentStatus[] = [
        { name: `${name}-process`, runsIn: name, state: "running", restarts: 0, problems },
      ];
      // The call fails if the process has exited, which its owning component reports.
      const result = subprocess.call("status").catch(() => []);
      return raceTimeout(this.#environment.world.clock, statusMsMax, { result, late });
    });
    return (await Promise.all([runner.status(), ...answers])).flat();
  }

  /** Waits for the subprocesses that were asked to stop. Until then, `open` would return them. Never rejects. */
  async untilStopped(): Promise<void> {
    for (const subprocess of this.#latest.values()) await subprocess.stopped;
  }

  /** Rejects if the kubelet has not started. */
  async stopPods(): Promise<ShutdownProgress> {
    this.isShuttingDown = true;
    return this.find("kubelet")?.call("stopPods") ?? "done";
  }

  async stop(): Promise<void> {
    await Promise.all([...this.#latest.values()].map((subprocess) => subprocess.stop()));
    for (const each of Object.values(this.sockets)) each[Symbol.dispose]();
  }

  /** Failures are ignored if the process has exited: its replacement receives the state on start. */
  #sendLinkState(subprocess: AnySubprocess): void {
    subprocess.call("setLinkState", this.offlineMode.state).catch((error: unknown) => {
      if (!subprocess.hasEnded)
        this.#environment.world.log.error("failed to send the link state to a subprocess", { error });
    });
  }

  readonly #readMetrics = async (source: MetricsSource): Promise<string> => {
    const read = this.metricsSources.get(source);
    if (read === undefined) throw new Error(`${source} has not started yet`);
    return read();
  };
}

type AnySubprocess = Subprocess<object>;

/** The call fails only if the process exits, and its replacement receives the format on start. */
const sendClusterFormat = (subprocess: AnySubprocess): Promise<void> =>
  subprocess.call("useClusterFormat", clusterFormat()).catch(() => undefined);

/**
 * Implements `start` for a component that owns a subprocess. `begin` starts the components inside it. The component
 * fails when the process exits, and stopping the component stops the process.
 */
export async function startSubprocess<Process extends AnySubprocess>(
  subprocess: Process,
  { signal, fail }: ComponentLifecycle,
  begin: () => Promise<void>,
): Promise<StartedComponent<Process>> {
  void subprocess.ended.then((how) => fail(new Error(`its process exited (${how}); pods keep running`)));
  signal.addEventListener("abort", () => void subprocess.stop());
  try {
    await begin();
  } catch (error) {
    await subprocess.stop();
    throw error;
  }
  return startedComponent(subprocess, () => subprocess.stop());
}

/** Implements `health` for a component that owns a subprocess. */
export function subprocessHealth(subprocess: AnySubprocess): ComponentHealthResult {
  if (!subprocess.isSilent) return undefined;
  return {
    code: "ComponentUnhealthy",
    detail: `its process ${subprocess.pid} is not responding`,
    remedy: "No action is needed. The agent restarts the process if it stays unresponsive for 30 seconds.",
  };
}
