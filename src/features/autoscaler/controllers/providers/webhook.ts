/** The `webhook` provider, which calls an administrator's server to create and delete machines. */
import { join } from "node:path";
import { describeRefusal, fetchOutside, readUserText } from "#lib/base/io.ts";
import type { PoolMachine } from "../input.ts";
import type { MachineProvider } from "../provider.ts";
import { joinArguments, type ProviderSettings } from "./join.ts";

export function webhookProvider(settings: ProviderSettings): MachineProvider {
  async function post({ pool, machine }: PoolMachine, body: object, signal: AbortSignal): Promise<void> {
    const { url, caBundle, tokenFile } = pool.spec.provider.webhook!;
    const bearer = tokenFile && readUserText(join(settings.directory, tokenFile)).trim();
    const response = await fetchOutside(url, {
      method: "POST",
      signal,
      headers: { "content-type": "application/json", ...(bearer && { authorization: `Bearer ${bearer}` }) },
      body: JSON.stringify({ ...body, pool: pool.metadata.name, name: machine.name }),
      ...(caBundle && { tls: { ca: atob(caBundle) } }),
    });
    if (!response.ok) throw new Error(`${url} returned ${await describeRefusal(response)}`);
    await response.body?.cancel();
  }
  return {
    create: (poolMachine, token, signal) =>
      post(poolMachine, { action: "create", token, arguments: joinArguments(settings, poolMachine) }, signal),
    delete: (poolMachine, signal) => post(poolMachine, { action: "delete" }, signal),
  };
}
