/**
 * Clients of the Kubernetes API. Each creates objects at any server that answers, and remembers the acknowledged ones.
 */
import { sleep, type World } from "#lib/base/index.ts";
import type { SeededRandom } from "#lab/sim/index.ts";
import type { Agent } from "./agent.ts";
import { type ApiRequest, createAdminRequester } from "./api-request.ts";

const path = "/api/v1/namespaces/default/configmaps";
const pauseMs = 100;

export class ApiClients {
  readonly acknowledged: string[] = [];
  readonly #world: Pick<World, "clock">;
  readonly #agents: readonly Agent[];
  readonly #fetch: ApiRequest;
  readonly #betweenMs: number;
  readonly #running: Promise<void>[] = [];
  #isOver = false;
  #lastMs = 0;
  longestGapMs = 0;
  errors = 0;

  /** Uses the administrator certificate of the first agent. A client waits about `betweenMs` between two objects. */
  constructor(world: Pick<World, "clock">, agents: readonly Agent[], betweenMs: number) {
    this.#betweenMs = betweenMs;
    this.#world = world;
    this.#agents = agents;
    this.#fetch = createAdminRequester(agents[0]!);
  }

  start(count: number, random: SeededRandom): void {
    this.#lastMs = this.#world.clock.monotonicMs();
    for (let i = 0; i < count; i++) this.#running.push(this.#work(i, random.fork(`client ${i}`)));
  }

  async stop(): Promise<void> {
    this.#isOver = true;
    await Promise.all(this.#running);
  }

  /** Returns the acknowledged objects that one server does not list. */
  async missing(agent: Agent): Promise<readonly string[]> {
    const response = await this.#fetch(agent.machine.address, path, { method: "GET" });
    const { items } = (await response.json()) as { readonly items: readonly { metadata: { name: string } }[] };
    const present = new Set(items.map(({ metadata }) => metadata.name));
    return this.acknowledged.filter((name) => !present.has(name));
  }

  async #work(client: number, random: SeededRandom): Promise<void> {
    let agent = random.pick(this.#agents);
    for (let n = 0; !this.#isOver; n++) {
      const name = `chaos-${client}-${n}`;
      while (!(await this.#create(agent, name))) {
        if (this.#isOver) return;
        this.errors++;
        agent = random.pick(this.#agents);
        await this.#pause(pauseMs);
      }
      this.acknowledged.push(name);
      const nowMs = this.#world.clock.monotonicMs();
      this.longestGapMs = Math.max(this.longestGapMs, nowMs - this.#lastMs);
      this.#lastMs = nowMs;
      await this.#pause(random.between(0, 2 * this.#betweenMs));
    }
  }

  /**
   * Returns true if the object now exists. A conflict means that an earlier attempt succeeded but its response was
   * lost.
   */
  async #create(agent: Agent, name: string): Promise<boolean> {
    try {
      const body = JSON.stringify({ metadata: { name } });
      const response = await this.#fetch(agent.machine.address, path, { method: "POST", body });
      await response.arrayBuffer();
      return response.status === 201 || response.status === 409;
    } catch {
      return false;
    }
  }

  #pause(ms: number): Promise<void> {
    return sleep(this.#world.clock, ms);
  }
}
