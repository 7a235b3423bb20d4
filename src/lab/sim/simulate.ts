/** Runs a simulation with the runtime's function that runs all promise callbacks. */
import { drainMicrotasks } from "bun:jsc";
import { Simulation } from "./simulation.ts";
import type { Report, SimulationOptions } from "./simulation.ts";

export function simulate(options: Omit<SimulationOptions, "settle">): Report {
  return new Simulation({ ...options, settle: drainMicrotasks }).run();
}
