/** The interface of machine providers, and the tracking of in-flight provider calls. */
import type { Client } from "#api/client/index.ts";
import type { Cancel, World } from "#lib/base/index.ts";
import type { PoolMachine, ProviderResult } from "./input.ts";

/**
 * Both methods must be idempotent, because calls are repeated after a leader crash. `delete` must also succeed for a
 * machine that was never created. Errors are shown to the administrator.
 */
export interface MachineProvider {
  /** May resolve before the node has joined. */
  create(poolMachine: PoolMachine, token: string, signal: AbortSignal): Promise<void>;
  delete(poolMachine: PoolMachine, signal: AbortSignal): Promise<void>;
}

export interface ProviderCallTrackerOptions {
  readonly world: World;
  readonly client: Client;
  readonly provider: MachineProvider;
  readonly onEnd: (poolMachine: PoolMachine, outcome: ProviderResult) => void;
}

interface Call {
  readonly verb: ProviderResult["verb"];
  readonly abort: AbortController;
  outcome?: ProviderResult;
  /** The error from the previous attempt, which is still reported until this call finishes. */
  readonly previous: ProviderResult | undefined;
  endMs?: number;
}

const deleteRetryMs = 30_000;

export class ProviderCallTracker {
  readonly #options: ProviderCallTrackerOptions;
  /** Keyed by machine name. */
  readonly #calls = new Map<string, Call>();

  constructor(options: ProviderCallTrackerOptions) {
    this.#options = options;
  }

  get outcomes(): ReadonlyMap<string, ProviderResult> {
    const ended = [...this.#calls].flatMap(([name, { previous, outcome = previous }]) =>
      outcome ? [[name, outcome] as const] : [],
    );
    return new Map(ended);
  }

  /**
   * Starts the provider calls that the machines' states require. `hasJoined` returns true if the machine has a Node.
   */
  follow(poolMachines: readonly PoolMachine[], hasJoined: (name: string) => boolean): void {
    const names = new Set(poolMachines.map(({ machine }) => machine.name));
    for (const name of this.#calls.keys()) if (!names.has(name)) this.#calls.delete(name);
    for (const poolMachine of poolMachines) {
      const { name, state } = poolMachine.machine;
      const call = this.#calls.get(name);
      if (state === "Starting" && call === undefined && !hasJoined(name)) void this.#call("create", poolMachine);
      if (state !== "Deleting") {
        // The machine became protected while it was being deleted.
        if (call?.verb === "delete") call.abort.abort();
        continue;
      }
      // A create call that kept running could bring the machine back after its deletion.
      if (call?.verb === "create" && call.outcome === undefined) call.abort.abort();
      else if (call?.verb !== "delete" || this.#isRetryDue(call)) void this.#call("delete", poolMachine);
    }
  }

  stop(): void {
    for (const { abort } of this.#calls.values()) abort.abort();
  }

  #isRetryDue({ outcome, endMs = 0 }: Call): boolean {
    return outcome?.error !== undefined && this.#options.world.clock.monotonicMs() - endMs >= deleteRetryMs;
  }

  async #call(verb: ProviderResult["verb"], poolMachine: PoolMachine): Promise<void> {
    const { world, provider, onEnd } = this.#options;
    const last = this.#calls.get(poolMachine.machine.name);
    const call: Call = { verb, abort: new AbortController(), previous: last?.verb === verb ? last.outcome : undefined };
    const { signal } = call.abort;
    this.#calls.set(poolMachine.machine.name, call);
    const cancel: Cancel = world.clock.after(poolMachine.pool.spec.startTimeoutSeconds * 1000, () =>
      call.abort.abort(),
    );
    try {
      await (verb === "create"
        ? provider.create(poolMachine, await this.#token(poolMachine), signal)
        : provider.delete(poolMachine, signal));
      call.outcome = { verb };
    } catch (error) {
      call.outcome = { verb, error: signal.aborted ? "the call timed out" : (error as Error).message };
    }
    cancel();
    call.endMs = world.clock.monotonicMs();
    onEnd(poolMachine, call.outcome);
  }

  /** Creates a single-use join token for a worker. */
  async #token({ pool, machine }: PoolMachine): Promise<string> {
    const settings = { role: "worker", maxUses: 1, ttlMs: pool.spec.startTimeoutSeconds * 1000 };
    const response = await this.#options.client.raw("/kubun/v1/tokens", {
      method: "POST",
      headers: { "content-type": "application/json" },
      body: JSON.stringify({ ...settings, description: `node ${machine.name} of the pool ${pool.metadata.name}` }),
    });
    return ((await response.json()) as { readonly token: string }).token;
  }
}
