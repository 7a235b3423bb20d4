/** A server with real containers, a working directory, and ways to look at their data. */
import { copyFileSync, existsSync, mkdtempSync, readdirSync, readFileSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join, resolve } from "node:path";
import { callAdminSocket } from "#app/index.ts";
import { runProgram } from "#cli/program/root.ts";
import { systemIoDefaults } from "#cli/system/process-io.ts";
import type { Io } from "#cli/terminal/io.ts";
import { bufferIo } from "#cli/terminal/test-io.ts";
import { createProgram } from "#cmd/agent/commands.ts";
import { openSnapshotLocation, readClusterSnapshot } from "#store/cluster-snapshot/index.ts";
import { agentPath, Cluster } from "../harness.ts";
import { importBusybox } from "../images.ts";

export class Fixture {
  /** For large files, which `userFiles` does not read. */
  readonly scratch = mkdtempSync(join(tmpdir(), "kubun-scratch-"));
  readonly cleanup = new AsyncDisposableStack();
  readonly m1 = new Cluster(["--node-name=m1", "--disable=proxy,dns,ingress,monitoring"], {
    binary: join(this.scratch, "agent"),
  });
  readonly #home = mkdtempSync(join(tmpdir(), "kubun-home-"));
  /** The values of `$NAME` in command lines. */
  readonly variables: Record<string, string> = { M1: this.m1.dataDirectory, HOME: this.#home, SCRATCH: this.scratch };

  async start(): Promise<void> {
    for (const path of [this.scratch, this.#home]) this.cleanup.defer(() => rmSync(path, { recursive: true }));
    copyFileSync(agentPath, this.m1.binary);
    await this.cleanup.use(this.m1).start();
    await importBusybox(this.m1);

    // A command starts restic's sandbox by running its own program again.
    process.argv[1] = resolve("cmd/agent/main.ts");
    this.cleanup.adopt(process.cwd(), (repository) => process.chdir(repository));
    process.chdir(this.#home);
    process.env.KUBECONFIG = this.m1.kubeconfig;
  }

  /** Joins the worker `mNUMBER`, whose data directory is `$WORKER`. */
  async joinWorker(number: number): Promise<Cluster> {
    const flags = [`--node-name=m${number}`, "--runtime=simulated", "--disable=proxy,dns,ingress,monitoring"];
    const worker = this.cleanup.use(new Cluster(flags, { bind: `127.0.0.${number}` }));
    await worker.join("127.0.0.1", (await this.must("token create --role worker")).trim());
    this.variables.WORKER = worker.dataDirectory;
    return worker;
  }

  /**
   * Runs `agent LINE`, and counts its questions. `writes` lists the API requests that could have changed something.
   *
   * @param answer what the user types at each question; without it, there is no terminal
   */
  async run(line: string, answer?: string) {
    const words = this.expand(line).trim().split(/ +/);
    const writes: string[] = [];
    let questions = 0;
    const connect: Io["connect"] = async (options) => {
      const connection = await systemIoDefaults.connect(options);
      return {
        ...connection,
        async transport(request) {
          if (await isWrite(request)) writes.push(`${request.method} ${request.url}`);
          return connection.transport(request);
        },
      };
    };
    const ask = async () => {
      questions++;
      return answer ?? "";
    };
    const signal = AbortSignal.timeout(300_000);
    const { io, text, errors } = bufferIo({ connect, canAsk: answer !== undefined, ask, signal });
    const code = await runProgram(io, await createProgram(io, words), words);
    return { code, stdout: text(), stderr: errors(), questions, writes };
  }

  /** Returns the output of the last command. Throws if one fails. */
  async must(...lines: readonly string[]): Promise<string> {
    let output = "";
    for (const line of lines) {
      const { code, stdout, stderr } = await this.run(line);
      if (code !== 0) throw new Error(`agent ${line}: code ${code}\n${stdout}${stderr}`);
      output = stdout;
    }
    return output;
  }

  expand(text: string): string {
    return text.replaceAll(/\$([A-Z\d]+)/g, (variable, name: string) => this.variables[name] ?? variable);
  }

  /** Returns the revision of each matching key, from a snapshot of the store. */
  async revisions(pattern: RegExp): Promise<Record<string, number>> {
    await callAdminSocket(this.m1, "saveSnapshot", { path: join(this.scratch, "store.db"), mayReplace: true });
    const { kvs } = await openSnapshotLocation(this.scratch, {}).read("store.db", readClusterSnapshot);
    return Object.fromEntries(kvs.filter(({ key }) => pattern.test(key)).map((each) => [each.key, each.modRevision]));
  }

  /** Returns the hash of each file below a directory. */
  files(directory: string): Record<string, string> {
    const root = this.expand(directory);
    const entries = existsSync(root) ? readdirSync(root, { recursive: true, withFileTypes: true }) : [];
    const paths = entries.filter((each) => each.isFile()).map(({ parentPath, name }) => join(parentPath, name));
    // Hidden names are the kubelet's labels and temporary copies. Even a reader takes the store's lock.
    const visible = paths.filter((path) => !path.includes("/.", root.length) && !path.endsWith("/member/lock"));
    return Object.fromEntries(visible.map((path) => [path, Bun.hash(readFileSync(path)).toString(16)]));
  }

  userFiles(): Record<string, string> {
    return { ...this.files("$HOME"), ...this.files("$M1/kubelet/volumes") };
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.cleanup.disposeAsync();
  }
}

async function isWrite(request: Request): Promise<boolean> {
  if (request.method === "GET" || /dryRun=All|\/selfsubject/.test(request.url)) return false;
  return !(await request.clone().text()).includes('"dryRun":["All"]');
}
