/** Runs a simulation, using the runtime's `drainMicrotasks` to run promise callbacks. */
import { drainMicrotasks } from "bun:jsc";
import { MembershipSimulation } from "./membership.ts";
import { Simulation } from "./simulation.ts";
import type { SimulationReport, SimulationOptions } from "./simulation.ts";

export function simulate(options: Omit<SimulationOptions, "settle">): SimulationReport {
  return new Simulation({ ...options, settle: drainMicrotasks }).run();
}

export function simulateMembership(options: Pick<SimulationOptions, "seed" | "trace">): SimulationReport {
  return new MembershipSimulation({ ...options, settle: drainMicrotasks }).run();
}
