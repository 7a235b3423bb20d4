/** The application of a maintenance run: a pod that counts rows on a volume, and the client that writes them. */
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { sleep, type World } from "#lib/base/index.ts";
import { buildManifest, chaosWorkloadSpec, readinessProbe, volumeClaim } from "../application.ts";
import { podPort, post, volumePath } from "../requests.ts";
import type { MaintenanceCluster } from "./fleet.ts";

/** A backup has between `least` and `most` rows, because it was taken under writes. */
export interface RowRange {
  readonly least: number;
  readonly most: number;
}

const nodePort = 30081;
const writeEveryMs = 200;
/** The pod with the volume, and a stateless replica. */
export const podCount = 2;

export class LedgerWorkload {
  /** The row count that the pod last acknowledged. */
  rows = 0;
  acknowledgedWrites = 0;
  /** Describes the first write that found acknowledged rows missing. */
  loss: string | undefined;
  readonly #world: Pick<World, "clock">;
  readonly #fleet: MaintenanceCluster;
  #writing: Promise<void> | undefined;
  #isPaused = true;

  constructor(world: Pick<World, "clock">, fleet: MaintenanceCluster) {
    this.#world = world;
    this.#fleet = fleet;
  }

  async deploy(directory: string): Promise<void> {
    const data = chaosWorkloadSpec("data", {
      container: { readinessProbe, volumeMounts: [{ name: "data", mountPath: volumePath }] },
      pod: { volumes: [{ name: "data", persistentVolumeClaim: { claimName: "data" } }] },
    });
    const items = [
      volumeClaim,
      buildManifest("v1", "Service", "data", {
        type: "NodePort",
        selector: { app: "data" },
        ports: [{ port: podPort, nodePort }],
      }),
      buildManifest("apps/v1", "StatefulSet", "data", data),
      buildManifest("apps/v1", "Deployment", "web", chaosWorkloadSpec("web", { container: {}, pod: {} })),
    ];
    const path = join(directory, "application.json");
    writeFileSync(path, JSON.stringify({ apiVersion: "v1", kind: "List", items }));
    await this.#fleet.must(this.#fleet.running[0]!, ["apply", "-f", path]);
  }

  /** Writes one row through a member's node port, and returns the new row count. */
  async write(address: string): Promise<number> {
    const before = this.rows;
    const rows = Number(await post(`http://${address}:${nodePort}/write`));
    if (rows <= before) this.loss ??= `the volume has ${rows - 1} of ${before} acknowledged rows`;
    this.rows = Math.max(this.rows, rows);
    this.acknowledgedWrites++;
    return rows;
  }

  resume(): void {
    if (!this.#isPaused) return;
    this.#isPaused = false;
    this.#writing = this.#keepWriting();
  }

  async pause(): Promise<void> {
    this.#isPaused = true;
    await this.#writing;
  }

  async #keepWriting(): Promise<void> {
    for (let turn = 0; !this.#isPaused; turn++) {
      const { running } = this.#fleet;
      // Writes fail while the pod moves.
      if (running.length > 0) await this.write(running[turn % running.length]!.machine.address).catch(() => undefined);
      await sleep(this.#world.clock, writeEveryMs);
    }
  }
}
