/** The machines of one cluster, on any timeline. */
import { type NetworkProfile, SimNetwork } from "#lab/sim/index.ts";
import { Machine } from "./machine/machine.ts";
import { Network } from "./machine/network.ts";
import type { Surroundings } from "./machine/surroundings.ts";
import type { NodeOptions } from "./types.ts";

export interface MachinesOptions extends Omit<Surroundings, "machines" | "raftNetwork"> {
  /** By default, the messages of Raft take no time and are never lost, so writes succeed while the clock stands still. */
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
/** The range of pod addresses has room for this many nodes. */
const machinesMax = 256;

export class Machines {
  readonly all: Machine[] = [];
  readonly network: Network;
  readonly #surroundings: Surroundings;

  constructor({ raftProfile: profile = flawless, ...options }: MachinesOptions) {
    const { timeline, random } = options;
    const raftNetwork = new SimNetwork({ timeline, random: random.fork("raft"), profile });
    this.#surroundings = { ...options, raftNetwork, machines: this.all };
    this.network = new Network(this.#surroundings);
  }

  /** A leader that is cut off believes in its office for a moment. The one of the highest term counts. */
  get leader(): Machine | undefined {
    const termOf = ({ raft }: Machine) => raft!.term;
    return this.all.filter(({ raft }) => raft?.role === "leader").sort((a, b) => termOf(b) - termOf(a))[0];
  }

  /** The machine is not started. All servers must be added before the first one starts. */
  add(options: NodeOptions, isServer: boolean): Machine {
    const id = this.all.length + 1;
    const { name = `node-${id}` } = options;
    if (id > machinesMax) throw new RangeError(`a simulated cluster has at most ${machinesMax} nodes`);
    if (this.all.some((each) => each.name === name)) throw new Error(`the cluster has a node ${name} already`);
    const machine = new Machine(this.#surroundings, this.network, { ...options, id, name, isServer });
    this.all.push(machine);
    return machine;
  }
}
