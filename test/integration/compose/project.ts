/** A Compose project on a simulated node. Each project has its own namespace. */
import { diagnosePods } from "#features/compose/problems/diagnose.ts";
import { afterAll, beforeAll, spyOn } from "bun:test";
import { createClient, ensureNamespace, resourceReferences } from "#api/client/index.ts";
import { ApiError } from "#api/index.ts";
import { Delegations } from "#apiserver/authn/delegation.ts";
import { type Cluster, startCluster } from "#cmd/library/node.ts";
import {
  composeApplicationOf,
  type ConvertedProject,
  down,
  findUpRisks,
  type ProjectHandle,
  readClusterInventory,
  releaseContextOf,
  up,
} from "#features/compose/api/index.ts";
import type { DownOptions } from "#features/compose/api/run/down.ts";
import type { UpOptions } from "#features/compose/api/run/declare.ts";
import { convertTestProject } from "#features/compose/api/test-project.ts";
import {
  listApplicationObjects,
  listOpenRequests,
  listReleases,
  readApplicationState,
  planRollback,
  type RollbackOptions,
  submitRelease,
  type SubmitOptions,
} from "#features/releases/api/index.ts";

type Options = Partial<UpOptions> & SubmitOptions;

const { pods } = resourceReferences;
export let cluster: Cluster;
let projectCount = 0;
/** The project whose command began last. */
let current: Project | undefined;

/** Starts `cluster` for the tests of the calling file. */
export function useCluster(): void {
  const assume = Reflect.get(Delegations.prototype, "assume");
  let spy: { mockRestore(): void };
  afterAll(() => spy.mockRestore());
  beforeAll(async () => {
    // The leader's requests for a release are observed like the client's own.
    spy = spyOn(Delegations.prototype, "assume").mockImplementation(async function (this: Delegations, context) {
      const response = await current?.observe(context.request);
      if (response) throw new ApiError({ ...((await response.json()) as ApiError["status"]), code: response.status });
      return assume.call(this, context);
    });
    cluster = await startCluster({
      paused: true,
      seed: 1,
      images: {
        instant: () => 0,
        failing: () => 3,
        slow: ({ sleep }) => sleep("10s").then(() => 0),
        slowest: ({ sleep }) => sleep("10m").then(() => 0),
        "failing-late": ({ sleep }) => sleep("10s").then(() => 3),
        "failing-soon": ({ sleep }) => sleep("3s").then(() => 3),
        endless: ({ signal }) => new Promise((resolve) => signal.addEventListener("abort", () => resolve(0))),
        lingering: ({ onTerminate, sleep }) => {
          onTerminate(() => sleep("20s"));
          return sleep(Infinity);
        },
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

const setCurrent = (project: Project) => (current = project);

export class Project {
  readonly namespace = `shop-${++projectCount}`;
  /** The steps, warnings and writes of the last command. Writes omit dry runs, pods and the request itself. */
  steps: string[] = [];
  warnings: string[] = [];
  writes: string[] = [];
  historyLimit: number | undefined;
  externalVolume: string | undefined;
  /** The `x-kubun` settings of the volume `data`. */
  dataSettings: object | undefined;
  envFile = "";
  intercept: (line: string) => Response | false | Promise<Response | false> = () => false;

  observe({ method, url }: Request) {
    const line = `${method} ${new URL(url).pathname.split("/").slice(-2).join("/")}`;
    if (method !== "GET" && !/dryRun|\/pods|selfsubject/.test(url)) this.writes.push(line);
    return this.intercept(line);
  }

  /** Returns the handle for a new command. Each of its polls advances the clock by a second. */
  begin(): ProjectHandle {
    this.steps = [];
    this.warnings = [];
    this.writes = [];
    setCurrent(this);
    let polls = 0;
    const transport = async (request: Request) => {
      const isRequest = /releaserequests|release-order-of/.test(request.url + (await request.clone().text()));
      const response = (!isRequest && (await this.observe(request))) || (await cluster.fetch(request));
      // Admission would wait on the paused clock for the new namespace's ServiceAccount.
      if (request.method === "POST" && request.url.endsWith("/namespaces")) await cluster.clock.advance("1s");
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

  async up(given: Record<string, object>, options: Options = {}) {
    return this.submit(await this.prepare(given, options), options);
  }

  async submit(
    [handle, conversion, intent]: readonly [ProjectHandle, ConvertedProject, UpOptions],
    { accepted, waits = false, timeoutMs }: Options = {},
  ) {
    await ensureNamespace(handle);
    return this.outcomeOf(up(handle, conversion, intent, { accepted, waits, timeoutMs }));
  }

  /** Returns the record of a release, once the leader has ended it. */
  async outcomeOf(submitted: Promise<number | undefined>) {
    const number = await submitted;
    await this.settle();
    return (await this.history()).find((each) => each.number === number);
  }

  async settle(): Promise<void> {
    for (let seconds = 0; (await listOpenRequests(cluster.client, this.namespace)).length > 0; seconds++) {
      if (seconds > 120) throw new Error("a release did not end within two simulated minutes");
      await cluster.clock.advance("1s");
    }
  }

  async risks([handle, conversion, options]: Parameters<Project["submit"]>[0]) {
    return findUpRisks(handle, await readApplicationState(releaseContextOf(handle)), conversion, options);
  }

  history() {
    return listReleases({ client: cluster.client, namespace: this.namespace, application: "compose-shop" });
  }

  /** Returns the arguments for `up` and `previewUp`. */
  async prepare(given: Record<string, object>, options: Partial<UpOptions> = {}) {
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
    return [handle, conversion, { services: [...conversion.services.keys()], ...options }] as const;
  }

  planRollback(options?: RollbackOptions) {
    return planRollback(composeApplicationOf(this.begin()), options);
  }

  scale(name: string, replicas: number, accepted: SubmitOptions["accepted"] = []) {
    return this.outcomeOf(
      submitRelease(composeApplicationOf(this.begin()), { action: "Scale", name, replicas }, { accepted }),
    );
  }

  async rollBack(options?: RollbackOptions, accepted: SubmitOptions["accepted"] = "all") {
    const { target } = await this.planRollback(options);
    const intent = { ...options, action: "Rollback", number: target.number } as const;
    return this.outcomeOf(submitRelease(composeApplicationOf(this.begin()), intent, { accepted }));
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
