/** A Compose project on a simulated node. Each project has its own namespace. */
import { diagnosePods } from "#features/compose/cli/diagnose.ts";
import { afterAll, beforeAll } from "bun:test";
import { createClient, resourceReferences } from "#api/client/index.ts";
import { type Cluster, startCluster } from "#cmd/library/node.ts";
import {
  composeApplicationOf,
  down,
  type ProjectHandle,
  readClusterInventory,
  releaseContextOf,
  up,
} from "#features/compose/api/index.ts";
import type { DownOptions } from "#features/compose/api/run/down.ts";
import type { UpOptions } from "#features/compose/api/run/up.ts";
import { convertTestProject } from "#features/compose/api/test-project.ts";
import { listApplicationObjects, planRollback, type RollbackOptions } from "#features/releases/api/index.ts";

const { pods } = resourceReferences;
export let cluster: Cluster;
let projectCount = 0;

/** Starts `cluster` for the tests of the calling file. */
export function useCluster(): void {
  beforeAll(async () => {
    cluster = await startCluster({
      paused: true,
      seed: 1,
      images: {
        failing: () => 3,
        slow: ({ sleep }) => sleep("10s").then(() => 0),
        "failing-late": ({ sleep }) => sleep("10s").then(() => 3),
        endless: ({ signal }) => new Promise((resolve) => signal.addEventListener("abort", () => resolve(0))),
        noisy: ({ log }) => {
          log("no such table");
          return 4;
        },
        typo: "missing",
      },
      onLog: () => undefined,
    });
  });
  afterAll(() => cluster.stop());
}

export class Project {
  readonly namespace = `shop-${++projectCount}`;
  /** The steps, warnings and writes of the last command. Writes omit dry runs and pods. */
  steps: string[] = [];
  warnings: string[] = [];
  writes: string[] = [];
  historyLimit: number | undefined;
  externalVolume: string | undefined;
  /** The `x-kubun` settings of the volume `data`. */
  dataSettings: object | undefined;
  envFile = "";
  intercept: (line: string) => Response | false = () => false;

  /** Returns the handle for a new command. Each of its polls advances the clock by a second. */
  begin(): ProjectHandle {
    this.steps = [];
    this.warnings = [];
    this.writes = [];
    let polls = 0;
    const transport = async (request: Request) => {
      const line = `${request.method} ${new URL(request.url).pathname.split("/").slice(-2).join("/")}`;
      if (request.method !== "GET" && !/dryRun|\/pods/.test(request.url)) this.writes.push(line);
      const response = this.intercept(line) || (await cluster.fetch(request));
      // Admission would wait on the paused clock for the new namespace's ServiceAccount.
      if (line === "POST v1/namespaces") await cluster.clock.advance("1s");
      return response;
    };
    return {
      client: createClient({ transport, userAgent: "test" }),
      clock: {
        now: () => cluster.clock.now().getTime(),
        after: (_, callback) => {
          if (++polls > 120) throw new Error("the command did not finish within two simulated minutes");
          void cluster.clock.advance("1s").then(callback);
          return () => undefined;
        },
      },
      project: "shop",
      namespace: this.namespace,
      signal: new AbortController().signal,
      report: (subject, text) => void this.steps.push(`${subject} ${text}`),
      diagnose: diagnosePods,
      warn: (text) => void this.warnings.push(text),
    };
  }

  async up(given: Record<string, object>, options: Partial<UpOptions> = {}) {
    return up(...(await this.prepare(given, options)));
  }

  /** Returns the arguments for `up` and `previewUp`. */
  async prepare(given: Record<string, object>, options: Partial<UpOptions> = {}): Promise<Parameters<typeof up>> {
    const handle = this.begin();
    const file = {
      services: Object.fromEntries(Object.entries(given).map(([name, each]) => [name, { image: "app", ...each }])),
      volumes: {
        data: { "x-kubun": this.dataSettings },
        shared: {},
        outside: { external: true, name: this.externalVolume },
      },
      "x-kubun": { history_limit: this.historyLimit },
      networks: { back: {} },
      configs: { site: { content: "text" } },
      secrets: { key: { file: "key" }, password: { environment: "PASSWORD" } },
    };
    const conversion = convertTestProject(JSON.stringify(file), await readClusterInventory(handle), {
      key: "sesame",
      ".env": this.envFile,
    });
    return [handle, conversion, { services: [...conversion.services.keys()], ...options }];
  }

  planRollback(options?: RollbackOptions) {
    return planRollback(composeApplicationOf(this.begin()), options);
  }

  async rollBack(options?: RollbackOptions) {
    return (await this.planRollback(options)).apply("all");
  }

  down(options: Partial<DownOptions> = {}): Promise<readonly string[]> {
    return down(this.begin(), { isDeleted: () => false, ...options });
  }

  /** Returns `KIND/NAME` for each of the project's objects that is not terminating, sorted. */
  async objects(pattern = /./): Promise<string[]> {
    const all = (await listApplicationObjects(releaseContextOf(this.begin()))).filter(
      ({ metadata }) => !metadata.deletionTimestamp,
    );
    return all
      .map(({ kind, metadata }) => `${kind}/${metadata.name}`)
      .filter((key) => pattern.test(key))
      .sort();
  }

  async claims(): Promise<string[]> {
    return (await this.objects(/^PersistentVolumeClaim/)).map((key) => key.split("/")[1]!);
  }

  async pods(): Promise<string[]> {
    const { items } = await cluster.client.list(pods, { namespace: this.namespace });
    return items.filter(({ metadata }) => !metadata.deletionTimestamp).map(({ metadata }) => metadata.name);
  }
}

export async function deploy(services: Record<string, object>): Promise<Project> {
  const project = new Project();
  await project.up(services);
  return project;
}
