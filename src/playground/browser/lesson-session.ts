/** The page's side of a session: it owns the worker, and exposes the worker's updates as signals. */
import { signal } from "@preact/signals";
import { discover, language, setDashboardHost, showToast } from "#dashboard/browser/index.ts";
import { errorMessage } from "#lib/base/index.ts";
import type {
  DiagramAction,
  PlaygroundEngine,
  SessionListener,
  ShareOmission,
  ClusterDiagram,
  SlowMotionSteps,
} from "../engine/index.ts";
import { type Lesson, lessonById } from "../lessons/index.ts";
import type { EditorFiles, Scenario } from "../scenario.ts";
import { type TranscriptEntry, appendToTranscript } from "../transcript.ts";
import { openPortChannel } from "../port-channel.ts";
import { markSolved, saveLastLesson } from "./progress.ts";
import { openSandbox, type Sandbox } from "./sandbox.ts";
import { simulatedHost } from "./simulated-host.tsx";
import { localizedTexts } from "./words.ts";
import { type FileEdits, Workspace } from "./workspace.ts";

export class LessonSession {
  readonly scenario: Scenario;
  readonly lesson: Lesson;
  readonly workspace: Workspace;
  readonly picture = signal<ClusterDiagram | undefined>(undefined);
  /** Undefined unless slow motion is on. */
  readonly steps = signal<SlowMotionSteps | undefined>(undefined);
  readonly metCount = signal(0);
  /** A new object per response, so that the same pod can flash twice in a row. */
  readonly answer = signal<{ readonly podUid: string } | undefined>(undefined);
  readonly files = signal<EditorFiles>({});
  readonly transcript = signal<readonly TranscriptEntry[]>([]);
  /** True while a terminal command is running. */
  readonly isBusy = signal(false);
  /** Number of actions in progress. */
  readonly actionCount = signal(0);
  readonly scriptName = signal<string | undefined>(undefined);
  readonly failure = signal<string | undefined>(undefined);
  readonly #worker: Worker;
  readonly #engine;
  #sandbox: Sandbox | undefined;
  #commandCount = 0;
  #isSaved = true;

  constructor(scenario: Scenario, workerUrl: string) {
    this.scenario = scenario;
    this.lesson = lessonById(scenario.lesson);
    saveLastLesson(this.lesson.id);
    this.workspace = new Workspace(this.lesson.id);
    this.files.value = this.workspace.applyTo(scenario.files ?? this.lesson.files ?? {});
    this.#worker = new Worker(workerUrl, { type: "module" });
    this.#worker.addEventListener(
      "error",
      ({ message }) => (this.failure.value = message ?? "a script could not be loaded"),
    );
    this.#engine = openPortChannel<PlaygroundEngine>(this.#worker, this.#page());
    const { port1, port2 } = new MessageChannel();
    this.serveApi(port2);
    setDashboardHost(simulatedHost(port1));
    this.#engine.call("start", scenario).then(discover, (error: unknown) => (this.failure.value = errorMessage(error)));
  }

  serveApi(port: MessagePort): void {
    this.#worker.postMessage("api", [port]);
  }

  /** Runs a line in the terminal, interrupting any running command. */
  async run(line: string): Promise<void> {
    const number = ++this.#commandCount;
    this.#print(line, "typed");
    this.isBusy.value = true;
    await this.#engine.call("run", line, this.files.value, language.value);
    if (number === this.#commandCount) this.isBusy.value = false;
  }

  async act(action: DiagramAction): Promise<void> {
    if (action.type === "slowMotion") this.steps.value = action.isOn ? { current: undefined, passed: [] } : undefined;
    this.actionCount.value++;
    try {
      const page = await this.#engine.call("act", action);
      if (page !== undefined) showToast(page.slice(0, 200));
    } catch (error) {
      showToast(errorMessage(error), "bad");
    }
    this.actionCount.value--;
  }

  editFiles(edits: FileEdits): void {
    const wasSaved = this.#isSaved;
    this.#isSaved = this.workspace.edit(edits);
    this.files.value = this.workspace.applyTo(this.files.value);
    if (wasSaved && !this.#isSaved) showToast(localizedTexts().notSaved, "bad");
  }

  async share(): Promise<{ readonly scenario: Scenario; readonly omissions: readonly ShareOmission[] }> {
    const { omissions, ...cluster } = await this.#engine.call("share");
    return { scenario: { lesson: this.lesson.id, files: this.files.value, ...cluster }, omissions };
  }

  close(): void {
    this.#sandbox?.close();
    this.#worker.terminate();
  }

  #print(text: string, type: TranscriptEntry["type"]): void {
    this.transcript.value = appendToTranscript(this.transcript.value, { type, text });
  }

  #page(): SessionListener {
    return {
      showPicture: (picture) => {
        this.picture.value = picture;
      },
      showSteps: (steps) => {
        this.steps.value &&= steps;
      },
      showProgress: (count) => {
        this.metCount.value = count;
        // A shared link can bring the solution with it.
        const isOwnWork = !this.workspace.isFromLink || this.#commandCount > 0;
        if (count > 0 && count === this.lesson.goals.length && isOwnWork) markSolved(this.lesson.id);
      },
      showAnswer: (podUid) => {
        this.answer.value = { podUid };
      },
      showFailure: (reason) => {
        this.failure.value = reason;
      },
      print: (text, stream) => this.#print(text, stream),
      writeFile: (name, text) => this.editFiles({ [name]: text }),
      sendToScript: (message) => this.#sandbox?.send(message),
      setScript: (script) => {
        this.#sandbox?.close();
        this.#sandbox =
          script && openSandbox(script.program, (message) => void this.#engine.call("receiveFromScript", message));
        this.scriptName.value = script?.name;
      },
    };
  }
}
