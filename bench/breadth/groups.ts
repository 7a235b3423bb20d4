/** The groups of workloads. Each runs on a new cluster, on one system after the other. */
import { timeBackups, timeCopies, timeVolumes } from "./volumes.ts";
import { timeCompose, timeImages, timeLogs, timeWorkloads } from "./pods.ts";
import { timeObjects } from "./objects.ts";
import type { BreadthTurn, Stage } from "./stage.ts";
import { timeNetwork, timeStreams } from "./streams.ts";

interface Group {
  readonly systems: readonly BreadthTurn["system"][];
  readonly hasTwoNodes?: true;
  run(stage: Stage): Promise<void>;
}

export type GroupName =
  "streams" | "network" | "objects" | "workloads" | "logs" | "images" | "compose" | "volumes" | "backups" | "copies";

const both = ["kubun", "upstream"] as const;

export const groups: Readonly<Record<GroupName, Group>> = {
  streams: { systems: both, run: timeStreams },
  network: { systems: both, run: timeNetwork },
  objects: { systems: both, run: timeObjects },
  workloads: { systems: both, run: timeWorkloads },
  logs: { systems: both, run: timeLogs },
  images: { systems: both, run: timeImages },
  compose: { systems: ["kubun", "docker"], run: timeCompose },
  volumes: { systems: ["kubun"], run: timeVolumes },
  backups: { systems: ["kubun"], run: timeBackups },
  copies: { systems: ["kubun"], hasTwoNodes: true, run: timeCopies },
};
