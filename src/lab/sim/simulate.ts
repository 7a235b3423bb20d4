/** Runs a simulation, using the runtime's `drainMicrotasks` to run promise callbacks. */
import { drainMicrotasks } from "bun:jsc";
import { MembershipSimulation } from "./membership.ts";
import { Simulation } from "./simulation.ts";
import type { Report, SimulationOptions } from "./simulation.ts";

export function simulate(options: Omit<SimulationOptions, "settle">): Report {
  return new Simulation({ ...options, settle: drainMicrotasks }).run();
}

export function simulateMembership(options: Pick<SimulationOptions, "seed" | "trace">): Report {
  return new MembershipSimulation({ ...options, settle: drainMicrotasks }).run();
}
