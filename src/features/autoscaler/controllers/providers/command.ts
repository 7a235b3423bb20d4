/** The `command` provider, which runs an administrator's executable to create and delete machines. */
import { join } from "node:path";
import type { PoolMachine } from "../input.ts";
import type { MachineProvider } from "../provider.ts";
import { joinArguments, type ProviderSettings, runProviderCommand } from "./join.ts";

export function commandProvider(settings: ProviderSettings): MachineProvider {
  function call(verb: string, { pool, machine }: PoolMachine, signal: AbortSignal, env: Record<string, string> = {}) {
    const { name, args = [] } = pool.spec.provider.command!;
    const command = [join(settings.directory, name), verb, machine.name, ...args];
    return runProviderCommand(command, { signal, env: { KUBUN_NODE_POOL: pool.metadata.name, ...env } });
  }
  return {
    create: (poolMachine, token, signal) =>
      call("create", poolMachine, signal, {
        KUBUN_TOKEN: token,
        KUBUN_ARGUMENTS: joinArguments(settings, poolMachine).join(" "),
      }),
    delete: (poolMachine, signal) => call("delete", poolMachine, signal),
  };
}
