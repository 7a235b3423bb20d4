/** A session of the playground without a browser. */
import { expect } from "bun:test";
import { problemCatalog } from "#cmd/agent/problems.ts";
import { startCluster } from "#cmd/library/node.ts";
import { problemReporter } from "#features/health/cli/problem-report.ts";
import { systemClock } from "#lib/base/io.ts";
import { type ClusterDiagram, PlaygroundSession, type SlowMotionSteps } from "#playground/engine/index.ts";
import { lessonById } from "#playground/lessons/index.ts";
import type { Scenario } from "#playground/scenario.ts";
import { eventually, until } from "../support/eventually.ts";
import type { Learner } from "./solutions.ts";

export class HeadlessLearner implements Learner {
  session!: PlaygroundSession;
  picture!: ClusterDiagram;
  steps: SlowMotionSteps = { current: undefined, passed: [] };
  metCount = 0;
  output = "";
  files: Record<string, string> = {};
  script: Worker | undefined;
  #isSlow = false;

  static async open(scenario: Scenario): Promise<HeadlessLearner> {
    const self = new HeadlessLearner();
    self.files = { ...(scenario.files ?? lessonById(scenario.lesson).files) };
    self.session = await PlaygroundSession.start({
      startCluster,
      reportProblems: problemReporter(problemCatalog),
      realClock: systemClock,
      scenario,
      page: {
        showPicture: (picture) => (self.picture = picture),
        showSteps: (steps) => (self.steps = steps),
        showProgress: (count) => (self.metCount = count),
        showAnswer: () => undefined,
        showFailure: (reason) => (self.output += reason),
        print: (text) => (self.output += text),
        writeFile: (name, text) => (self.files[name] = text),
        sendToScript: (message) => self.script?.postMessage(message),
        setScript(script) {
          self.script?.terminate();
          self.script = script && new Worker(URL.createObjectURL(new Blob([script.program])));
          self.script?.addEventListener("message", ({ data }) => self.session.receiveFromScript(data));
        },
      },
    });
    return self;
  }

  [Symbol.asyncDispose] = () => this.session[Symbol.asyncDispose]();

  get pods() {
    return [...this.picture.nodes.flatMap(({ pods }) => pods), ...this.picture.waitingPods];
  }

  async run(line: string): Promise<{ code: number; text: string }> {
    const start = this.output.length;
    return { code: await this.session.run(line, this.files), text: this.output.slice(start) };
  }

  async type(line: string): Promise<string> {
    const { code, text } = await this.run(line);
    if (code !== 0) throw new Error(`${line}: ${text}`);
    return text;
  }

  async edit(file: string, from: string | RegExp, to: string): Promise<void> {
    expect(this.files[file]).toMatch(from);
    this.files[file] = this.files[file]!.replace(from, to);
  }

  async submit(file: string): Promise<void> {
    await this.type(file.endsWith(".js") ? `node ${file}` : `kubectl apply -f ${file}`);
  }

  async pressPower(node: string): Promise<void> {
    const isUp = () => this.picture.nodes.find(({ name }) => name === node)!.isUp;
    const wasUp = isUp();
    await this.session.act({ type: wasUp ? "kill" : "start", node });
    await until(() => isUp() !== wasUp);
  }

  async press(type: "addNode" | "skipMinute" | "slowMotion"): Promise<void> {
    await this.session.act(type === "slowMotion" ? { type, isOn: (this.#isSlow = !this.#isSlow) } : { type });
  }

  async deletePod(prefix: string): Promise<void> {
    const find = () => this.pods.find(({ name, status }) => name.startsWith(prefix) && status === "Running");
    await until(() => find() !== undefined);
    await this.session.act({ type: "deletePod", ...find()! });
  }

  async stepToStart(): Promise<void> {
    while (!this.steps.passed.some(({ message }) => message.verb === "start")) {
      await until(() => this.steps.current !== undefined);
      await this.session.act({ type: "step" });
    }
  }

  async leader(): Promise<string> {
    return this.picture.nodes.find(({ raft }) => raft?.role === "leader")!.name;
  }

  async reach(metCount: number, isSlow = false): Promise<void> {
    await eventually(
      `${metCount} goals are met`,
      async () => {
        if (isSlow) await this.press("skipMinute");
        expect(this.metCount, this.output).toBeGreaterThanOrEqual(metCount);
        return true;
      },
      20_000,
    );
  }

  async stayAt(metCount: number): Promise<void> {
    await this.press("skipMinute");
    expect(this.metCount, this.output).toBe(metCount);
  }
}
