/** One visit to a playground page: its cluster, its terminal and its task progress. */
import { createInformerSet, type Informer, type InformerSet, resourceReferences } from "#api/client/index.ts";
import type { KubeObject } from "#api/index.ts";
import type { Language } from "#dashboard/model/index.ts";
import type { Cluster, ClusterOptions, Fetch } from "#lab/library/public.ts";
import { type Cancel, type Clock, errorMessage, quietWorld, repeat, type World } from "#lib/base/index.ts";
import { ActionLog, GoalContext, type Lesson, lessonById } from "../lessons/index.ts";
import { type EditorFiles, playgroundLimits, type Scenario } from "../scenario.ts";
import { findImage, servedByHeader, type ShellStreams } from "../shell/index.ts";
import { type ApiClient, PlaygroundApiBridge } from "./playground-api-bridge.ts";
import { listAllObjects, type ShareOmission, type UserObjects, userObjectsOf } from "./user-objects.ts";
import { type ClusterState, type ClusterDiagram, clusterDiagramOf } from "./diagram.ts";
import { sandboxSourceOf, UserScript } from "./script.ts";
import { simulationWarner } from "./simulation-warnings.ts";
import { SlowMotion, type SlowMotionSteps } from "./slow-motion.ts";
import { podLimit, pruneEvents } from "./tab-limits.ts";
import type { ProblemReporter } from "./status-command.ts";
import { Terminal } from "./terminal.ts";

/** The updates that a session sends to its page. */
export interface SessionListener {
  showPicture(picture: ClusterDiagram): void;
  showSteps(steps: SlowMotionSteps): void;
  /** Goals are met in order, so a count identifies them. */
  showProgress(metCount: number): void;
  /** `podUid` is the pod that answered a request. */
  showAnswer(podUid: string): void;
  /** An internal error stopped the cluster. */
  showFailure(reason: string): void;
  print(text: string, stream: "out" | "error"): void;
  writeFile(name: string, text: string): void;
  /** Replaces the script that runs in the sandbox. */
  setScript(script: { readonly name: string; readonly program: string } | undefined): void;
  sendToScript(message: unknown): void;
}

/** The worker functions that the page calls. */
export interface PlaygroundEngine extends Pick<PlaygroundSession, "run" | "act" | "share" | "receiveFromScript"> {
  start(scenario: Scenario): Promise<void>;
}

export interface PlaygroundSessionOptions {
  readonly startCluster: (options: ClusterOptions) => Promise<Cluster>;
  readonly reportProblems: ProblemReporter;
  readonly realClock: Clock;
  readonly page: SessionListener;
  readonly scenario: Scenario;
}

/** The actions available in the cluster diagram. */
export type DiagramAction =
  | { readonly type: "deletePod"; readonly namespace: string; readonly name: string }
  | { readonly type: "kill" | "start" | "partition" | "reconnect"; readonly node: string }
  | { readonly type: "visit"; readonly url: string }
  | { readonly type: "addNode" | "skipMinute" | "step" | "stopScript" | "interrupt" }
  | { readonly type: "slowMotion"; readonly isOn: boolean };

const pictureMs = 100;
/** Refresh interval for an unchanged diagram, to update its clock and Raft state. */
const idlePictureMs = 1_000;
const checkMs = 400;
const pruneMs = 30_000;

export class PlaygroundSession {
  readonly #cluster: Cluster;
  readonly #page: SessionListener;
  readonly #reportProblems: ProblemReporter;
  readonly #world: World;
  readonly #slowMotion: SlowMotion;
  readonly #evidence: GoalContext;
  readonly #informers: InformerSet;
  readonly #state: () => ClusterState;
  readonly #timers: Cancel[] = [];
  readonly #goals: Lesson["goals"];
  readonly #terminal = new Terminal();
  #initialObjects: readonly KubeObject[] = [];
  #metCount = 0;
  #drawnMs = -Infinity;
  #command: AbortController | undefined;
  #script: UserScript | undefined;

  /** Resolves when all nodes are ready and the scenario's objects exist. */
  static async start(options: PlaygroundSessionOptions): Promise<PlaygroundSession> {
    const { startCluster, page, scenario } = options;
    const lesson = lessonById(scenario.lesson);
    const { servers = 1 } = lesson;
    const log = new ActionLog();
    const limitPods = podLimit();
    const warnAbout = simulationWarner((text) => page.print(text, "error"));
    const slowMotion = new SlowMotion(
      () => cluster.clock,
      (steps) => page.showSteps(steps),
    );
    const cluster: Cluster = await startCluster({
      nodes: Math.max(scenario.nodeCount ?? 3, servers),
      servers,
      images: findImage,
      onMessage(message) {
        limitPods(message);
        if (message.from.component === "user") log.addMessage(message, cluster.nodes);
        if (message.pod) warnAbout(message.pod);
        return slowMotion.onMessage(message);
      },
      onLog: ({ node, message }) => node === "" && page.print(`${message}\n`, "error"),
    });
    const session = new PlaygroundSession(options, cluster, slowMotion, log);
    await session.#begin(lesson, scenario);
    return session;
  }

  private constructor(
    { reportProblems, realClock, page, scenario }: PlaygroundSessionOptions,
    cluster: Cluster,
    slowMotion: SlowMotion,
    log: ActionLog,
  ) {
    this.#cluster = cluster;
    this.#page = page;
    this.#reportProblems = reportProblems;
    this.#slowMotion = slowMotion;
    this.#goals = lessonById(scenario.lesson).goals;
    this.#world = quietWorld({ ...realClock, now: () => cluster.clock.now().getTime() });
    this.#evidence = new GoalContext(cluster, log);
    this.#informers = createInformerSet({ client: cluster.client, world: this.#world });
    const follow = <T extends KubeObject>(informer: Informer<T>) => {
      informer.subscribe(this.#redraw);
      return () => [...informer.list()];
    };
    const nodes = follow(this.#informers.informer(resourceReferences.nodes));
    const pods = follow(this.#informers.informer(resourceReferences.pods));
    const deployments = follow(this.#informers.informer(resourceReferences.deployments));
    const replicaSets = follow(this.#informers.informer(resourceReferences.replicaSets));
    const services = follow(this.#informers.informer(resourceReferences.services));
    const endpointSlices = follow(this.#informers.informer(resourceReferences.endpointSlices));
    const ingresses = follow(this.#informers.informer(resourceReferences.ingresses));
    this.#state = () => ({
      nowMs: this.#world.clock.now(),
      machines: cluster.nodes,
      nodes: nodes(),
      pods: pods(),
      deployments: deployments(),
      replicaSets: replicaSets(),
      services: services(),
      endpointSlices: endpointSlices(),
      ingresses: ingresses(),
    });
  }

  /** Interrupts the previous command, runs a terminal line, and returns its exit code. */
  run(line: string, files: EditorFiles, language: Language = "en"): Promise<number> {
    return this.#runLine(line, files, language, {
      out: (text) => this.#page.print(text, "out"),
      error: (text) => this.#page.print(text, "error"),
    });
  }

  /** For a `visit` action, returns the response body. Rejects if the action fails. */
  async act(action: DiagramAction): Promise<string | undefined> {
    try {
      return (await this.#perform(action)) ?? undefined;
    } finally {
      this.#redraw();
    }
  }

  receiveFromScript(message: unknown): void {
    void this.#script?.receive(message);
  }

  serveApi(client: ApiClient): PlaygroundApiBridge {
    return new PlaygroundApiBridge(this.#cluster, this.#world, client);
  }

  async share(): Promise<UserObjects & Pick<Scenario, "nodeCount">> {
    const { client, nodes } = this.#cluster;
    const { objects, omissions } = userObjectsOf(await listAllObjects(client), this.#initialObjects);
    const outages = nodes
      .filter(({ isUp, isPartitioned }) => !isUp || isPartitioned)
      .map(({ name }): ShareOmission => ({ type: "outage", name }));
    return { objects, nodeCount: nodes.length, omissions: [...omissions, ...outages] };
  }

  async [Symbol.asyncDispose](): Promise<void> {
    this.#command?.abort();
    this.#stopScript();
    for (const cancel of this.#timers) cancel();
    this.#informers.stop();
    await this.#cluster.stop();
  }

  async #begin({ setup }: Lesson, { objects }: Scenario): Promise<void> {
    const { clock } = this.#world;
    await this.#informers.synced();
    this.#draw();
    this.#timers.push(repeat(clock, pictureMs, async () => this.#draw()));
    this.#initialObjects = await listAllObjects(this.#cluster.client);
    const complain = (text: string) => this.#page.print(text, "error");
    // One rejected object does not stop the rest of a link's objects.
    for (const object of objects ?? [])
      await this.#cluster.apply(object).catch((error: unknown) => complain(`${errorMessage(error)}\n`));
    // Use kubectl, because a later `kubectl apply` removes only fields that an earlier `kubectl apply` set.
    if (setup && !objects)
      await this.#runLine("kubectl apply -f setup", { setup }, "en", { out: () => undefined, error: complain });
    await this.#checkGoals();
    // Without a control plane, Events can neither be pruned nor accumulate.
    this.#timers.push(repeat(clock, pruneMs, () => pruneEvents(this.#cluster.client).catch(() => undefined)));
    this.#timers.push(repeat(clock, checkMs, this.#checkGoals));
  }

  #runLine(
    line: string,
    files: EditorFiles,
    language: Language,
    { out, error }: Omit<ShellStreams, "input">,
  ): Promise<number> {
    this.#command?.abort();
    const { signal } = (this.#command = new AbortController());
    return this.#terminal.run(line, {
      reportProblems: this.#reportProblems,
      cluster: this.#cluster,
      clock: this.#world.clock,
      isSlowMotion: this.#slowMotion.isOn,
      language,
      visit: this.#visitFromOutside,
      onProxied: ({ method, url }) => this.#evidence.history.add({ verb: method, target: new URL(url).pathname }),
      streams: {
        input: "",
        out: (text) => signal.aborted || out(text),
        error: (text) => signal.aborted || error(text),
      },
      signal,
      files,
      onFile: (name, text) => this.#page.writeFile(name, text),
      startScript: (name, source) => this.#startScript(name, source),
    });
  }

  readonly #checkGoals = async (): Promise<void> => {
    for (let index = this.#metCount; index < this.#goals.length; index++) {
      if (!(await this.#evidence.meets(this.#goals[index]!))) return;
      if (index === this.#metCount) this.#page.showProgress(++this.#metCount);
    }
  };

  readonly #redraw = (): void => {
    this.#drawnMs = -Infinity;
  };

  #draw(): void {
    const nowMs = this.#world.clock.monotonicMs();
    if (nowMs - this.#drawnMs < idlePictureMs) return;
    this.#drawnMs = nowMs;
    this.#page.showPicture(clusterDiagramOf(this.#state()));
    // A failed cluster rejects any clock advance with the reason for the failure.
    this.#cluster.clock.advance(0).catch((error: unknown) => this.#page.showFailure(errorMessage(error)));
  }

  async #perform(action: DiagramAction): Promise<string | void> {
    const cluster = this.#cluster;
    switch (action.type) {
      case "deletePod":
        await cluster.client.delete(resourceReferences.pods, action);
        return undefined;
      case "visit":
        return (await this.#visit(action.url)).text();
      case "addNode":
        if (cluster.nodes.length >= playgroundLimits.nodes)
          throw new Error(`the playground is limited to ${playgroundLimits.nodes} nodes`);
        this.#refuseWhileHolding();
        await cluster.addNode();
        return undefined;
      case "skipMinute":
        this.#refuseWhileHolding();
        await cluster.clock.advance("1m");
        return this.#checkGoals();
      case "slowMotion":
        return this.#slowMotion.switch(action.isOn);
      case "step": {
        const message = this.#slowMotion.release();
        if (message?.verb === "start") this.#evidence.history.addMessage(message, cluster.nodes);
        return undefined;
      }
      case "stopScript":
        return this.#stopScript();
      case "interrupt":
        return this.#command?.abort();
      default:
        return cluster.node(action.node)[action.type]();
    }
  }

  #refuseWhileHolding(): void {
    if (this.#slowMotion.isHolding) throw new Error("time is paused while a message is waiting; turn off slow motion");
  }

  readonly #visit: Fetch = async (input, init) => {
    const response = await this.#cluster.visit(input, init);
    const podUid = response.headers.get(servedByHeader);
    if (podUid !== null) this.#page.showAnswer(podUid);
    return response;
  };

  readonly #visitFromOutside: Fetch = async (input, init) => {
    const { hostname } = new URL(input as string);
    const names = this.#state().services.flatMap(({ metadata: { name, namespace } }) => [name, `${name}.${namespace}`]);
    if (!names.includes(hostname) && !/^10\.4[23]\.|\.svc(\.|$)/.test(hostname)) return this.#visit(input, init);
    throw new Error(
      `${hostname} exists only inside the cluster. Request it from a pod: kubectl exec POD -- curl ${String(input)}`,
    );
  };

  #startScript(name: string, source: string): void {
    const page = this.#page;
    this.#stopScript();
    const script: UserScript = new UserScript({
      cluster: this.#cluster,
      world: this.#world,
      lineCount: source.split("\n").length,
      print: (line) => page.print(`[${name}] ${line}\n`, "out"),
      send: (message) => this.#script === script && page.sendToScript(message),
      stop: () => this.#stopScript(),
    });
    this.#script = script;
    page.setScript({ name, program: sandboxSourceOf(source) });
  }

  #stopScript(): void {
    if (this.#script === undefined) return;
    this.#script.close();
    this.#script = undefined;
    this.#page.setScript(undefined);
  }
}
