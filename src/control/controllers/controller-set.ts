/** A list of controllers, which can be started and authorized as a whole or by name. */
import type { ControllerDescriptor, ControllerOptions, PolicyRule } from "./controller.ts";
import { type Controllers, runControllers, type StartControllersOptions } from "./run.ts";

type Names = readonly string[] | undefined;

/** `More` holds the options of feature controllers. Without `names`, each method applies to all controllers. */
export interface ControllerSet<More = object> {
  /** Names of the controllers that run even with `--disable controllers`. */
  readonly alwaysOn: readonly string[];
  /** Returns the RBAC rules of each controller ServiceAccount, by account name. */
  permissions(names?: Names): ReadonlyMap<string, readonly PolicyRule[]>;
  start(options: Omit<StartControllersOptions<More>, "controllers"> & { readonly names?: Names }): Controllers;
}

/** `deriveOptions` returns the core options that follow from the features' options. */
export function createControllerSet<More>(
  descriptors: readonly ControllerDescriptor<More>[],
  deriveOptions: (options: ControllerOptions & More) => Partial<ControllerOptions>,
): ControllerSet<More> {
  const select = (names: Names) => descriptors.filter(({ name }) => names?.includes(name) ?? true);
  return {
    alwaysOn: descriptors.filter(({ isAlwaysOn }) => isAlwaysOn).map(({ name }) => name),
    permissions(names) {
      const accounts = Map.groupBy(select(names), ({ name, identity = name }) => identity);
      return new Map(accounts.entries().map(([name, users]) => [name, users.flatMap((each) => each.permissions)]));
    },
    start: ({ names, options, ...rest }) =>
      runControllers({ ...rest, controllers: select(names), options: { ...options, ...deriveOptions(options) } }),
  };
}
