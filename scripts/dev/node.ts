/** A node that runs from source and needs no root. */
import { join } from "node:path";

export interface DevNodeOptions {
  readonly dataDirectory: string;
  readonly bunFlags: readonly string[];
  /** These override the defaults. */
  readonly agentFlags: readonly string[];
}

/** The ports differ from the usual ones, because the machine may also run a real cluster. */
const defaultFlags = [
  "--node-name=dev",
  "--runtime=simulated",
  "--disable=proxy,dns,etcd",
  "--bind=127.0.0.1",
  "--api-port=16443",
  "--peer-port=12380",
  "--kubelet-port=11250",
];

/** Code under development may hang while it starts or stops. */
const startMsMax = 120_000;
const stopMsMax = 10_000;

export class DevNode {
  readonly kubeconfig: string;
  readonly #command: readonly string[];
  #process: Bun.Subprocess | undefined;

  constructor({ dataDirectory, bunFlags, agentFlags }: DevNodeOptions) {
    this.kubeconfig = join(dataDirectory, "admin.kubeconfig");
    const flags = [`--data-dir=${dataDirectory}`, ...defaultFlags, ...agentFlags];
    this.#command = [process.execPath, ...bunFlags, "cmd/agent/main.ts", "up", ...flags];
  }

  /** Starts the node with the current sources, and returns whether it became ready. */
  async restart(): Promise<boolean> {
    await this.stop();
    const child = Bun.spawn([...this.#command], { stdio: ["ignore", "pipe", "inherit"], detached: true });
    this.#process = child;
    const ready = Promise.withResolvers<boolean>();
    const timeout = setTimeout(() => ready.resolve(false), startMsMax);
    const follow = async (): Promise<void> => {
      for await (const text of child.stdout.pipeThrough(new TextDecoderStream())) {
        process.stdout.write(text);
        if (text.includes("is ready")) ready.resolve(true);
      }
    };
    void Promise.all([child.exited, follow()]).then(([code]) => {
      if (this.#process === child) console.error(`The node exited with code ${code}. The next change restarts it.`);
      ready.resolve(false);
    });
    return ready.promise.finally(() => clearTimeout(timeout));
  }

  async stop(): Promise<void> {
    const child = this.#process;
    if (!child) return;
    this.#process = undefined;
    child.kill("SIGTERM");
    const timeout = setTimeout(() => child.kill("SIGKILL"), stopMsMax);
    await child.exited;
    clearTimeout(timeout);
  }
}
