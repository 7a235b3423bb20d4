/**
 * An empty machine called m1, with a root shell. It has its own network, mount and PID namespaces, so commands can use
 * default ports and directories without leaving anything behind.
 */
import { cpSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { commandDirectory } from "#scripts/tools.ts";
import { eventually } from "../support/eventually.ts";

export interface MachineOptions {
  /** Binary paths by command name. `agent` and `busybox` are required. */
  readonly programs: Readonly<Record<string, string>>;
  /** A tar archive of the root file system that substitutes for every image. */
  readonly standIn: Uint8Array;
}

export interface ShellResult {
  readonly code: number;
  /** Combined stdout and stderr. */
  readonly output: string;
}

const commandMsMax = 300_000;

export class Machine {
  readonly #directory = mkdtempSync(join(tmpdir(), "kubun-machine-"));
  readonly #shell: Bun.Subprocess<"pipe", "pipe", "pipe">;
  readonly #answers: AsyncIterator<Uint8Array, undefined>;
  #commands = 0;

  constructor({ programs, standIn }: MachineOptions) {
    cpSync("examples", this.#path("home/examples"), { recursive: true });
    cpSync("test/testdata/custom-resources", this.#path("home/test/testdata/custom-resources"), { recursive: true });
    cpSync(join(import.meta.dir, "web.yaml"), this.#path("home/web.yaml"));
    writeFileSync(this.#path("stand-in.tar"), standIn);
    const namespaces = ["--mount", "--net", "--uts", "--pid", "--fork", "--kill-child", "--mount-proc"];
    const script = [
      join(import.meta.dir, "machine.sh"),
      this.#directory,
      ...Object.entries(programs).map((pair) => pair.join("=")),
    ];
    this.#shell = Bun.spawn(["unshare", ...namespaces, "bash", ...script], {
      stdin: "pipe",
      stdout: "pipe",
      stderr: "pipe",
      env: { PATH: process.env.PATH, TEST_COMMANDS: commandDirectory },
    });
    this.#answers = this.#shell.stdout[Symbol.asyncIterator]();
  }

  /** `name` is relative to the shell's initial directory. */
  async writeFile(name: string, text: string): Promise<void> {
    await Bun.write(this.#path(`home/${name}`), text);
  }

  /** Variables and the working directory persist between commands. */
  async run(command: string): Promise<ShellResult> {
    const { line, readOutput } = this.#prepare(command);
    return { code: await this.#ask(line), output: readOutput() };
  }

  /**
   * Runs `agent up` as if in a second terminal, and waits until the node is ready or has failed. Sends Ctrl-C to the
   * previous node.
   */
  async startNode(command: string): Promise<ShellResult> {
    await this.#ask("stop_node");
    return this.addNode(command);
  }

  /** Like `startNode`, but leaves the other nodes running. */
  async addNode(command: string): Promise<ShellResult> {
    const { line, readOutput } = this.#prepare(command);
    await this.#ask(`${line} & node=$! nodes="$! $nodes"`);
    const probe = async () => {
      if (readOutput().includes("is ready")) return { code: 0 };
      return (await this.#ask("kill -0 $node 2>/dev/null")) !== 0 && { code: 1 };
    };
    const { code } = await eventually(command, probe, commandMsMax, 50);
    // The agent prints this line and the rest of its greeting at once.
    return { code, output: readOutput() };
  }

  /** cgroups are not isolated by the namespaces, so `agent reset` has to remove them. */
  async [Symbol.asyncDispose](): Promise<void> {
    try {
      if (this.#shell.killed) return;
      await this.#ask("stop_node");
      await this.run("for file in {/var/lib,/srv,/tmp}/*/node.json; do agent reset --yes --data-dir ${file%/*}; done");
    } finally {
      await this.#shell.stdin.end();
      await this.#shell.exited;
      rmSync(this.#directory, { recursive: true, force: true, maxRetries: 10 });
    }
  }

  #prepare(command: string): { readonly line: string; readonly readOutput: () => string } {
    const name = `command-${++this.#commands}`;
    writeFileSync(this.#path(name), `${command}\n`);
    writeFileSync(this.#path(`${name}.out`), "");
    return {
      line: `source /mnt/${name} </dev/null >>/mnt/${name}.out 2>&1`,
      readOutput: () => readFileSync(this.#path(`${name}.out`), "utf8"),
    };
  }

  async #ask(line: string): Promise<number> {
    const timer = setTimeout(() => this.#shell.kill("SIGKILL"), commandMsMax);
    void this.#shell.stdin.write(`${line}\n`);
    await this.#shell.stdin.flush();
    const { value } = await this.#answers.next().finally(() => clearTimeout(timer));
    if (value) return Number(Buffer.from(value).toString());
    throw new Error(
      `the shell has ended, or a command took over ${commandMsMax} ms: ${await this.#shell.stderr.text()}`,
    );
  }

  #path(name: string): string {
    return join(this.#directory, name);
  }
}
