/** Starts, stops, restarts and reports on the components of one process. */
import { problemsPerComponentMax } from "#api/kubun/index.ts";
import type { ComponentProblem } from "#api/problems/index.ts";
import { assert, fairShare, type RunSupervised } from "#lib/base/index.ts";
import { validateComponentList, stableDependenciesOf } from "./validate-list.ts";
import {
  type Component,
  type ComponentList,
  defineComponent,
  defineComponentSlot,
  type Dependency,
  type ComponentEnvironment,
  type ComponentHandle,
  type ComponentScope,
  type ComponentSlot,
  startedWithCleanup,
} from "./component.ts";
import { withUncaughtErrorHandler } from "./escaped-errors.host.ts";
import { isHostFunction } from "./on-host.ts";
import { type ComponentState, Supervisor } from "./supervisor.ts";

export interface RunnerOptions {
  readonly scope: ComponentScope;
  readonly environment: ComponentEnvironment;
  /** Called when a component whose `onError` is `exit` fails. */
  readonly onFatal: (error: unknown) => void;
  /**
   * Overrides the descriptor to run for a component, including in nested runners. The simulation injects its stand-ins
   * here.
   */
  readonly descriptorOf?: (component: Component) => Component["descriptor"];
}

export interface ComponentStatus {
  readonly name: string;
  readonly runsIn: ComponentScope;
  readonly state: ComponentState;
  /** Number of failures since the process started. */
  readonly restarts: number;
  /** Absent if the component is healthy. */
  readonly problems?: readonly ComponentProblem[];
}

/** Resolves to the runner that is running the component. */
export const ownRunner = defineComponentSlot<ComponentRunner>("own-runner");

export class ComponentRunner {
  readonly #options: RunnerOptions;
  readonly #parent: ComponentRunner | undefined;
  readonly #values: Map<Dependency<unknown>, unknown>;
  /** The components from this runner's lists, in start order. */
  readonly #listed: Supervisor[] = [];
  /** `#all` and `#restarts` are shared with nested runners. A component stays in `#all` until it has stopped. */
  readonly #all: Map<Dependency<unknown>, Supervisor>;
  readonly #restarts: Map<string, number>;
  #stopped: Promise<void> | undefined;

  constructor(options: RunnerOptions, parent?: ComponentRunner) {
    this.#options = options;
    this.#parent = parent;
    this.#values = new Map(parent && parent.#values).set(ownRunner, this);
    this.#all = parent ? parent.#all : new Map();
    this.#restarts = parent ? parent.#restarts : new Map();
  }

  /** Sets the value of `slot` for the components that need it. */
  provide<Value>(slot: ComponentSlot<Value>, value: Value): void {
    this.#values.set(slot, value);
  }

  /** Returns the value of a started component or a provided slot. A host function defaults to itself. */
  get<Value>(dependency: Dependency<Value>): Value {
    if (dependency.follows !== undefined) return this.#follow(dependency.follows) as Value;
    if (isHostFunction(dependency)) return (this.#values.get(dependency) ?? dependency) as Value;
    assert(this.#values.has(dependency), `${dependency.name} has not started`);
    return this.#values.get(dependency) as Value;
  }

  /**
   * Starts the components in list order. Rejects with the error of the first one that fails to start; the caller must
   * then call `stop`. May be called again with a list that depends on earlier ones.
   */
  async start(list: ComponentList): Promise<void> {
    const { scope, environment } = this.#options;
    const mistakes = validateComponentList(list, scope, this.#values.keys());
    assert(mistakes.length === 0, mistakes.join("; "));
    for (const step of list) {
      if (this.#stopped !== undefined) throw new Error("the components were stopped during startup");
      const components = [step]
        .flat()
        .filter((each) => this.#descriptorOf(each).isEnabled?.(environment.config) ?? true);
      if (Array.isArray(step)) await this.#startSideBySide(components);
      else if (components[0] !== undefined) await this.#startListed(components[0], environment.print);
    }
  }

  /** Stops the components in reverse start order. Idempotent, and never rejects. */
  stop(): Promise<void> {
    return (this.#stopped ??= this.#stopListed());
  }

  /**
   * Returns a runner for components that start and stop as a group, such as the components that run only on the leader.
   * They may depend on components that this runner has already started. No caller waits for them to start, so a failed
   * start is reported and retried instead of thrown.
   */
  nested(scope: ComponentScope): ComponentRunner {
    return new ComponentRunner({ ...this.#options, scope }, this);
  }

  /** Runs a component that is not in any list, such as a single controller, until the caller stops it. */
  readonly keepRunning: RunSupervised = async (name, start) => {
    const component = defineComponent({
      name,
      runsIn: this.#options.scope,
      onError: "restart",
      async start() {
        const running = await start();
        return startedWithCleanup(() => running.stop());
      },
    });
    const supervisor = this.#supervise(component, () => undefined);
    await supervisor.start();
    return { stop: () => this.#stopOne(supervisor) };
  };

  /** Returns the status of every enabled component in this process. */
  status(): Promise<readonly ComponentStatus[]> {
    const statuses = [...this.#all.values()].map(async (supervisor): Promise<ComponentStatus> => {
      const { name, runsIn } = supervisor.descriptor;
      const problems = fairShare(await supervisor.problems(), problemsPerComponentMax, ({ code }) => code);
      const status = { name, runsIn, state: supervisor.state, restarts: this.#restarts.get(name) ?? 0 };
      return problems.length === 0 ? status : { ...status, problems };
    });
    return Promise.all(statuses);
  }

  /** Failure counts by component name. Components that never failed are absent. */
  get restarts(): ReadonlyMap<string, number> {
    return this.#restarts;
  }

  /**
   * Raises an uncaught error in a component, for fault injection. Returns false if there is no restartable component
   * with this name.
   */
  injectError(name: string): boolean {
    const supervisor = [...this.#all.values()].find(({ descriptor }) => descriptor.name === name);
    if (supervisor?.descriptor.onError !== "restart") return false;
    supervisor.injectError();
    return true;
  }

  /** Starts the components concurrently, but prints their lines in list order. */
  async #startSideBySide(components: readonly Component[]): Promise<void> {
    const firstAt = this.#listed.length;
    const starts = components.map(async (component) => {
      const lines: Parameters<ComponentEnvironment["print"]>[] = [];
      await this.#startListed(component, (...line) => void lines.push(line));
      return lines;
    });
    // `#listed` is stopped in reverse, but these components must stop in list order.
    this.#listed.push(...this.#listed.splice(firstAt).reverse());
    for (const line of (await Promise.all(starts)).flat()) this.#options.environment.print(...line);
  }

  async #startListed(component: Component, print: ComponentEnvironment["print"]): Promise<void> {
    let isFirstStart = true;
    const supervisor = this.#supervise(component, (label, text) => {
      if (isFirstStart) print(label, text);
    });
    this.#listed.push(supervisor);
    await supervisor.start();
    isFirstStart = false;
    for (const dependency of stableDependenciesOf(component)) this.#values.set(dependency, supervisor.value);
  }

  #supervise(component: Component, print: ComponentEnvironment["print"]): Supervisor {
    const { name } = component;
    const descriptor = this.#descriptorOf(component);
    const { environment, onFatal } = this.#options;
    const world = { ...environment.world, log: environment.world.log.with({ component: name }) };
    const needs = Object.entries(descriptor.needs ?? {}).map(([key, dependency]) => [key, this.get(dependency)]);
    const supervisor = new Supervisor({
      descriptor,
      context: { ...environment, world, print, ...Object.fromEntries(needs) },
      repeatsFirstStart:
        descriptor.condition !== undefined || (this.#parent !== undefined && descriptor.onError === "restart"),
      catchingEscapedErrors: this.get(withUncaughtErrorHandler),
      onRestart: () => this.#restarts.set(name, (this.#restarts.get(name) ?? 0) + 1),
      onSlowStart: ({ what, remedy = "" }) => {
        // Print the wait only for the agent process, whose components block `agent up`. A subprocess's output reaches
        // the user only after that subprocess has started, which is too late for this line.
        if (this.#options.scope === "agent") environment.print("waiting", `for ${what}. ${remedy}`.trim());
      },
      onFatal,
    });
    this.#all.set(component, supervisor);
    return supervisor;
  }

  #descriptorOf(component: Component): Component["descriptor"] {
    return this.#options.descriptorOf?.(component) ?? component.descriptor;
  }

  #follow(component: Dependency<unknown>): ComponentHandle<unknown> {
    const current = () => this.#all.get(component)?.value;
    return {
      current,
      afterRestart: async () => {
        await this.#all.get(component)?.restarted();
        return current();
      },
      stop: async () => this.#all.get(component)?.stop(),
    };
  }

  async #stopListed(): Promise<void> {
    for (const supervisor of this.#listed.toReversed()) await this.#stopOne(supervisor);
  }

  async #stopOne(supervisor: Supervisor): Promise<void> {
    await supervisor.stop();
    for (const [component, each] of this.#all) if (each === supervisor) this.#all.delete(component);
  }
}
