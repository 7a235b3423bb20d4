/**
 * The faults. Each begins, lasts, and is undone. There is one at a time, so that a majority of the servers can always
 * work.
 */
import { sleep, type World } from "#lib/base/index.ts";
import type { SeededRandom } from "#lab/sim/index.ts";
import type { Agent } from "./agent.ts";

export interface Fault {
  readonly name: string;
  /** Resolves when the fault is undone. */
  readonly inflict: (context: FaultContext) => Promise<void>;
}

export interface FaultContext {
  readonly world: Pick<World, "clock">;
  readonly random: SeededRandom;
  readonly agents: readonly Agent[];
  /** Returns the leader, if an agent knows it. */
  readonly leader: () => Promise<Agent | undefined>;
  /** Returns a join token for a server that lost its disk. */
  readonly token: () => Promise<string>;
  /** `small` is the agent with the small disk, which can be filled. */
  readonly small: Agent | undefined;
}

/** The leader is chosen more often than the others, because its faults have the largest effect. */
async function victimOf({ agents, random, leader }: FaultContext): Promise<Agent> {
  return (random.chance(0.6) ? await leader() : undefined) ?? random.pick(agents);
}

function rest({ world, random }: FaultContext, fromMs: number, toMs: number): Promise<void> {
  return sleep(world.clock, random.between(fromMs, toMs));
}

/** Cuts an agent off from all others, in one direction or in both. */
async function isolate(context: FaultContext, direction: "both" | "in" | "out"): Promise<void> {
  const victim = await victimOf(context);
  const others = context.agents.filter((agent) => agent !== victim);
  if (direction !== "out") victim.machine.setDeaf(others.map(({ machine }) => machine));
  if (direction !== "in") for (const { machine } of others) machine.setDeaf([victim.machine]);
  await rest(context, 2_000, 6_000);
  for (const { machine } of context.agents) machine.setDeaf([]);
}

export const faults: readonly Fault[] = [
  {
    name: "kill",
    async inflict(context) {
      const victim = await victimOf(context);
      await victim.signal("SIGKILL");
      await rest(context, 0, 3_000);
      await victim.restart();
    },
  },
  {
    name: "pause",
    async inflict(context) {
      const victim = await victimOf(context);
      await victim.signal("SIGSTOP");
      await rest(context, 1_000, 6_000);
      await victim.signal("SIGCONT");
    },
  },
  {
    name: "damage a log",
    async inflict(context) {
      const victim = await victimOf(context);
      await victim.signal("SIGKILL");
      victim.damageLastRecord();
      await victim.restart();
    },
  },
  { name: "isolate", inflict: (context) => isolate(context, "both") },
  { name: "deafen", inflict: (context) => isolate(context, "in") },
  { name: "silence", inflict: (context) => isolate(context, "out") },
  {
    name: "rolling restart",
    async inflict({ agents }) {
      for (const agent of agents) {
        await agent.signal("SIGTERM");
        await agent.restart();
      }
    },
  },
  {
    name: "lose a disk",
    async inflict(context) {
      const { agents, random, world, token, small } = context;
      // The small disk cannot be replaced.
      const victim = random.pick(agents.filter((agent) => agent !== small));
      const other = agents.find((agent) => agent !== victim)!;
      const secret = await token();
      await victim.signal("SIGKILL");
      victim.loseDisk();
      for (let tries = 1; ; tries++) {
        // The name is free again when the cluster has noticed that the node is not ready.
        await sleep(world.clock, 2_000);
        try {
          return await victim.start({ peer: other.machine.address, token: secret });
        } catch (error) {
          if (tries === 20) throw error;
        }
      }
    },
  },
  {
    name: "fill a disk",
    async inflict(context) {
      const { small } = context;
      if (small === undefined) return;
      small.fillDisk();
      await rest(context, 2_000, 5_000);
      small.freeDisk();
    },
  },
];
