/** Faults of agents, their disks and the network between them. */
import { sleep } from "#lib/base/index.ts";
import type { Fault, FaultContext } from "./fault.ts";

const storePort = 2380;

export const nodeFaults: readonly Fault[] = [
  {
    name: "kill",
    what: "the agent is killed and restarts immediately",
    inflict: (context) => kill(context, 0, 3_000),
  },
  { name: "crash", what: "the agent is killed, and stays down for a while", inflict: (context) => kill(context) },
  {
    name: "pause",
    what: "the agent is stopped with SIGSTOP for a moment",
    inflict: (context) => pause(context, 1_000, 6_000),
  },
  { name: "hang", what: "the agent is stopped with SIGSTOP for a long time", inflict: (context) => pause(context) },
  {
    name: "damage a log",
    what: "the agent is killed, and the last record of its store is damaged; later, all agents restart",
    nodesMin: 3,
    async inflict(context) {
      const { victim, last } = context;
      await victim.signal("SIGKILL");
      victim.damageLastRecord();
      await victim.restart();
      await last(8_000, 10_000);
      // The status correctly reports a disk that lost writes, and recommends this restart.
      await restartAll(context);
    },
  },
  {
    name: "isolate",
    what: "all packets between the node and its peers are dropped",
    nodesMin: 2,
    inflict: (context) => isolate(context, "both"),
  },
  {
    name: "deafen",
    what: "packets to the node from its peers are dropped",
    nodesMin: 2,
    inflict: (context) => isolate(context, "in"),
  },
  {
    name: "silence",
    what: "packets from the node to its peers are dropped",
    nodesMin: 2,
    inflict: (context) => isolate(context, "out"),
  },
  {
    name: "cut off the store",
    what: "the server and its peers cannot reach each other on the store's peer port",
    nodesMin: 3,
    async inflict({ victim, others, last }) {
      victim.machine.setDeaf(
        others.map(({ machine }) => machine),
        storePort,
      );
      for (const { machine } of others) machine.setDeaf([victim.machine], storePort);
      await last();
      for (const { machine } of [victim, ...others]) machine.setDeaf([]);
    },
  },
  {
    name: "rolling restart",
    what: "the agents are stopped and started, one after another",
    hits: "all",
    inflict: restartAll,
  },
  {
    name: "lose a disk",
    what: "the machine loses its disk, and joins again under its name",
    nodesMin: 3,
    hits: "others",
    async inflict({ victim, others: [other], world }) {
      const token = await other!.createToken();
      await victim.powerOff();
      await victim.loseDisk();
      victim.powerOn();
      for (let tries = 1; ; tries++) {
        // The name is free again when the cluster has noticed that the node is not ready.
        await sleep(world.clock, 2_000);
        try {
          await victim.start({ peer: other!.machine.address, token });
          break;
        } catch (error) {
          if (tries === 20) throw error;
        }
      }
      await other!.dismissRotationAdvice();
    },
  },
  {
    name: "fill a disk",
    what: "the store's disk is full",
    hits: "last",
    async inflict({ victim, last }) {
      victim.fillDisk();
      await last(2_000, 5_000);
      victim.freeDisk();
      // An agent exits when it cannot write its log.
      if (!victim.isUp) await victim.restart();
    },
  },
];

async function restartAll({ victim, others }: FaultContext): Promise<void> {
  for (const agent of [victim, ...others]) {
    await agent.signal("SIGTERM");
    await agent.restart();
  }
}

async function kill({ victim, last }: FaultContext, fromMs?: number, toMs?: number): Promise<void> {
  await victim.signal("SIGKILL");
  await last(fromMs, toMs);
  await victim.restart();
}

async function pause({ victim, last }: FaultContext, fromMs?: number, toMs?: number): Promise<void> {
  await victim.signal("SIGSTOP");
  await last(fromMs, toMs);
  await victim.signal("SIGCONT");
}

async function isolate({ victim, others, last }: FaultContext, direction: "both" | "in" | "out"): Promise<void> {
  if (direction !== "out") victim.machine.setDeaf(others.map(({ machine }) => machine));
  if (direction !== "in") for (const { machine } of others) machine.setDeaf([victim.machine]);
  await last(2_000, 6_000);
  for (const { machine } of [victim, ...others]) machine.setDeaf([]);
}
