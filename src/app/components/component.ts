/**
 * A component is anything that a node starts and stops: the store, a listener, the scheduler, the kubelet process. Each
 * is defined by a descriptor, appears in a component list, and is run by `ComponentRunner`.
 */
import type { ComponentProblem } from "#api/problems/index.ts";
import type { World } from "#lib/base/index.ts";
import type { DataPaths } from "../config/data-directory/paths.ts";
import type { NodeConfig } from "../config/node-config.ts";

/**
 * Where a component runs. `agent` is the main process of `agent up` and `agent join`. `leader` is the same process, but
 * only while this server is the leader. The other three are subprocesses of every node.
 */
export type ComponentScope = "agent" | "leader" | "kubelet" | "services" | "ingress";

/** What every component receives. Anything else must be declared in `needs`. */
export interface ComponentEnvironment {
  /** The logger already has the `component` field. */
  readonly world: World;
  /** Cluster-wide settings have already overridden the corresponding flags. */
  readonly config: NodeConfig;
  readonly paths: DataPaths;
  /** Adds a line to the startup output of `agent up`. Does nothing when the component restarts. */
  readonly print: (label: string, text: string) => void;
}

export interface ComponentDescriptor<Needs, Value> {
  /** Kebab-case id, such as `event-loop-lag`. It appears in logs, metrics, Node conditions and `agent status`. */
  readonly name: string;
  readonly runsIn: ComponentScope;
  /** If this returns false, the component is skipped. */
  readonly isEnabled?: (config: NodeConfig) => boolean;
  /**
   * Dependencies, whose values are passed to `start` under the same keys. Each must come earlier in the list. Wrap a
   * component in `whileRunning` if it may be disabled, may restart or comes later.
   */
  readonly needs?: { readonly [Key in keyof Needs]: Dependency<Needs[Key]> };
  /**
   * A slot that this component's value also fills. Servers and workers fill the same slot with different components.
   */
  readonly provides?: ComponentSlot<Value>;
  /**
   * What to do about an uncaught error from the component's timers and promises.
   * - `exit` (default): the process state is unknown, so everything in the process restarts.
   * - `restart`: only this component restarts.
   * - `log`: only log the error. Suitable for listeners, whose requests are independent of each other.
   */
  readonly onError?: "exit" | "restart" | "log";
  /**
   * Delays the start until this resolves, while the rest of the list continues. The promise must settle when `signal`
   * aborts.
   */
  readonly condition?: (context: ComponentEnvironment & Needs, signal: AbortSignal) => Promise<void>;
  /**
   * If it fails, it must leave nothing running; `AsyncDisposableStack` helps with that. It also runs in the simulation,
   * unless the component was defined with `defineHostComponent`.
   */
  readonly start: (
    context: ComponentEnvironment & Needs,
    lifecycle: ComponentLifecycle,
  ) => StartedComponent<Value> | Promise<StartedComponent<Value>>;
  /** Reports problems of a running component. Called every few seconds, so it must be cheap. */
  readonly health?: (value: Value) => ComponentHealthResult | Promise<ComponentHealthResult>;
}

/** Undefined or an empty list means healthy. The codes are declared in `api/problems/component-definitions.ts`. */
export type ComponentHealthResult = ComponentProblem | readonly ComponentProblem[] | undefined;

/** A running component. Disposing of it stops the component, and `value` is passed to the components that need it. */
export interface StartedComponent<Value> extends AsyncDisposable {
  readonly value: Value;
}

/** Controls a single run of a component. Calls made after that run has ended have no effect. */
export interface ComponentLifecycle {
  /** Aborts when the run must end. A `start` that can block for a long time should give up then. */
  readonly signal: AbortSignal;
  /** Reports that the component has failed. `onError` determines what happens next. */
  readonly fail: (error: unknown) => void;
  /**
   * Declares what `start` is waiting for. `agent status` shows it until the component has started, and `agent up`
   * prints it after 10 s.
   */
  readonly waitsFor: (what: string, remedy?: string) => void;
  /** Reports that `start` cannot continue until a user intervenes. Takes precedence over `waitsFor`. */
  readonly isBlockedBy: (problem: ComponentProblem) => void;
  /** Restarts the component immediately, without counting a failure. */
  readonly restart: () => void;
}

/** Something that a component can list in `needs`: another component or a slot. */
export interface Dependency<Value> {
  readonly name: string;
  /** Set by `whileRunning`. */
  readonly follows?: Dependency<unknown>;
  /** Phantom field that only carries the type. */
  readonly valueType?: () => Value;
}

/** Maps the dependencies in `needs` to their values. */
export type DependencyValues<Needs> = {
  readonly [Key in keyof Needs]: Needs[Key] extends Dependency<infer Value> ? Value : never;
};

export interface Component<Value = unknown> extends Dependency<Value> {
  /** Set by `defineHostComponent`. */
  readonly isOnHost?: true;
  readonly descriptor: ComponentDescriptor<Readonly<Record<string, unknown>>, unknown>;
}

/**
 * Components start in list order and stop in reverse order. Components in a nested array start concurrently and stop in
 * list order.
 */
export type ComponentList = readonly (Component | readonly Component[])[];

export function defineComponent<Needs, Value>(descriptor: ComponentDescriptor<Needs, Value>): Component<Value> {
  return { name: descriptor.name, descriptor: descriptor as Component["descriptor"] };
}

/**
 * Defines a component that needs a real machine's disks, sockets, processes or keys. The cluster simulation skips such
 * a component, or starts a fake, called a stand-in. Define it in a `*.host.ts` module, which the library leaves out.
 *
 * @example
 * ```ts
 * export const exporter = defineHostComponent({
 *   name: "exporter",
 *   runsIn: "agent",
 *   needs: { client: nodeClient },
 *   start: ({ world, client }) => startedWithCleanup(repeat(world.clock, 10_000, () => exportNodes(client))),
 * });
 * ```
 */
export function defineHostComponent<Needs, Value>(descriptor: ComponentDescriptor<Needs, Value>): Component<Value> {
  return { ...defineComponent(descriptor), isOnHost: true };
}

/**
 * Defines a dependency that is not a component. Its value comes from `ComponentRunner.provide` or a component's
 * `provides`.
 */
export const defineComponentSlot = <Value>(name: string): Dependency<Value> & ComponentSlot<Value> => ({ name });

export interface ComponentSlot<Value> {
  readonly name: string;
  /** Phantom field that only carries the type. */
  readonly acceptedType?: (value: Value) => void;
}

/** A handle to a component that is not always running. */
export interface ComponentHandle<Value> {
  /** Returns undefined while the component is disabled, starting or restarting. */
  current(): Value | undefined;
  /** If the component is restarting, waits for the next attempt to finish. Then returns `current()`. */
  afterRestart(): Promise<Value | undefined>;
  /** Stops the component permanently, ahead of the normal shutdown order. */
  stop(): Promise<void>;
}

export const whileRunning = <Value>(component: Component<Value>): Dependency<ComponentHandle<Value>> => ({
  name: component.name,
  follows: component,
});

type Stop = (() => unknown) | AsyncDisposable;

/** Builds the result of a `start` that provides a value to other components. */
export function startedComponent<Value>(value: Value, stop?: Stop): StartedComponent<Value> {
  return {
    value,
    async [Symbol.asyncDispose]() {
      await (typeof stop === "function" ? stop() : stop?.[Symbol.asyncDispose]());
    },
  };
}

/** Builds the result of a `start` that provides no value. */
export const startedWithCleanup = (stop: Stop): StartedComponent<undefined> => startedComponent(undefined, stop);

/** The result of a one-shot `start` that leaves nothing running. */
export const completedOneShot: StartedComponent<undefined> = startedComponent(undefined);
