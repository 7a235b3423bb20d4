/** The machine providers. To add one, add a file, a line here, and a field in `spec.provider`. */
import type { NodePoolSpec } from "../../api/node-pool.ts";
import type { PoolMachine } from "../input.ts";
import type { MachineProvider } from "../provider.ts";
import { commandProvider } from "./command.ts";
import type { ProviderSettings } from "./join.ts";
import { localProvider } from "./local.ts";
import { sshProvider } from "./ssh.ts";
import { webhookProvider } from "./webhook.ts";

export { removeLocalMachines } from "./local.ts";

/** Returns a provider that dispatches each call to the pool's configured provider. */
export function createProviders(settings: ProviderSettings): MachineProvider {
  const providers: Readonly<Record<keyof NodePoolSpec["provider"], MachineProvider>> = {
    command: commandProvider(settings),
    webhook: webhookProvider(settings),
    ssh: sshProvider(settings),
    local: localProvider(settings),
  };
  const of = ({ pool }: PoolMachine): MachineProvider =>
    providers[Object.keys(pool.spec.provider)[0] as keyof typeof providers];
  return {
    create: (poolMachine, token, signal) => of(poolMachine).create(poolMachine, token, signal),
    delete: (poolMachine, signal) => of(poolMachine).delete(poolMachine, signal),
  };
}
