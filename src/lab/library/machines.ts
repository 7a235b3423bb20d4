/** The machines of one cluster, on any timeline. */
import { type NetworkProfile, SimNetwork } from "#lab/sim/index.ts";
import { Machine } from "./machine/machine.ts";
import { Network } from "./machine/network.ts";
import type { SimulationContext } from "./machine/context.ts";
import type { NodeOptions } from "./types.ts";
import type { SimulationComposition } from "./machine/composition.ts";

export interface MachinesOptions extends Omit<SimulationContext, "machines" | "raftNetwork"> {
  readonly composition: SimulationComposition;
  /** By default, Raft messages have no latency and are never lost, so writes succeed while the clock is paused. */
  readonly raftProfile?: NetworkProfile;
}

const flawless: NetworkProfile = {
  delayMs: 0,
  lossChance: 0,
  doubleChance: 0,
  lateChance: 0,
  lateMs: 0,
  resetChance: 0,
  breakSnapshotChance: 0,
};
/** The number of nodes that fit in the pod CIDR. */
const machinesMax = 256;

export class Machines {
  readonly all: Machine[] = [];
  readonly network: Network;
  readonly #surroundings: SimulationContext;
  readonly #composition: SimulationComposition;

  constructor({ composition, raftProfile: profile = flawless, ...options }: MachinesOptions) {
    const { timeline, random } = options;
    const raftNetwork = new SimNetwork({ timeline, random: random.fork("raft"), profile });
    this.#surroundings = { ...options, raftNetwork, machines: this.all };
    this.#composition = composition;
    this.network = new Network(this.#surroundings);
  }

  /** Returns the leader with the highest term. A partitioned leader briefly continues to consider itself leader. */
  get leader(): Machine | undefined {
    const termOf = ({ raft }: Machine) => raft!.term;
    return this.all.filter(({ raft }) => raft?.role === "leader").sort((a, b) => termOf(b) - termOf(a))[0];
  }

  /** Adds a machine without starting it. All servers must be added before the first one starts. */
  add(options: NodeOptions, isServer: boolean): Machine {
    const id = this.all.length + 1;
    const { name = `node-${id}` } = options;
    if (id > machinesMax) throw new RangeError(`a simulated cluster has at most ${machinesMax} nodes`);
    if (this.all.some((each) => each.name === name)) throw new Error(`the cluster already has a node named ${name}`);
    const machine = new Machine(this.#surroundings, this.network, this.#composition, {
      ...options,
      id,
      name,
      isServer,
    });
    this.all.push(machine);
    return machine;
  }
}
