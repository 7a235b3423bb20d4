/** Reads what the containers of a node use. */
import { join } from "node:path";
import type { CgroupLayout } from "../embedded/cgroup.ts";
import { parseCpuNs, parseUsage, type ReadGroupFile } from "./parse-cgroup.ts";
import { otherEnd, parseNetDev } from "./parse-net-dev.ts";
import type { ContainerUsage, SandboxUsage } from "./types.ts";
import { OpenFiles } from "./open-files.ts";

export interface MeasuredSandbox {
  readonly sandboxId: string;
  /** `cgroup` is undefined if its containers have no common control group. */
  readonly cgroup: string | undefined;
  /** `device` is the host's end of the pod's network device. It is undefined with the node's network. */
  readonly device: string | undefined;
  /** `containers` has the control group of each running container, by id. */
  readonly containers: ReadonlyMap<string, string>;
}

/** The reader yields to the event loop after this many sandboxes. */
const sandboxesAtOnce = 20;

export class UsageReader {
  readonly #layout: CgroupLayout;
  readonly #now: () => number;
  readonly #files = new OpenFiles();

  constructor(layout: CgroupLayout, now: () => number) {
    this.#layout = layout;
    this.#now = now;
  }

  async read(sandboxes: readonly MeasuredSandbox[]): Promise<readonly SandboxUsage[]> {
    this.#files.nextRound();
    const devices = parseNetDev(this.#files.read("/proc/net/dev"));
    const found: SandboxUsage[] = [];
    for (const { sandboxId, cgroup, device, containers } of sandboxes) {
      if (found.length % sandboxesAtOnce === sandboxesAtOnce - 1) await new Promise(setImmediate);
      const outside = device === undefined ? undefined : devices.get(device);
      found.push({
        sandboxId,
        cpuNs: cgroup === undefined ? undefined : parseCpuNs(this.#layout.version, this.#readerOf(cgroup)),
        network: outside && otherEnd(outside, "eth0"),
        containers: new Map([...containers].map(([id, group]) => [id, this.#container(group)])),
      });
    }
    return found;
  }

  close(): void {
    this.#files.close();
  }

  #container(cgroup: string): ContainerUsage {
    return {
      atMs: this.#now(),
      cgroup: join("/", cgroup),
      ...parseUsage(this.#layout.version, this.#readerOf(cgroup)),
    };
  }

  #readerOf(cgroup: string): ReadGroupFile {
    const { version, mounts } = this.#layout;
    return (controller, file) => {
      const mount = mounts[version === 1 ? controller : "unified"];
      return mount === undefined ? "" : this.#files.read(`${mount}/${cgroup}/${file}`);
    };
  }
}
