/** Marks the host I/O of a component that otherwise also runs in the simulation. */

/** A function that uses the host's disks, sockets, processes or keys. A component can list it in `needs`. */
export type HostFunction<Parameters extends readonly unknown[], Result> = {
  (...parameters: Parameters): Result;
  /** This field and the next are phantom fields that make the function a `Dependency` and a `Slot`. */
  readonly valueType?: () => (...parameters: Parameters) => Result;
  readonly acceptedType?: (value: (...parameters: Parameters) => Result) => void;
};

/**
 * Lets a component list a function from a `*.host.ts` module in its `needs`, so that the simulation can pass a stand-in.
 * A branch that simulated machines never take, such as opening an external etcd, can call the module directly.
 */
export const defineHostFunction = <Parameters extends readonly unknown[], Result>(
  run: (...parameters: Parameters) => Result,
): HostFunction<Parameters, Result> => run;

export const isHostFunction = (value: object): boolean => typeof value === "function";
