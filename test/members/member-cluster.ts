/** A cluster of Raft members in separate processes, which tests can kill. */
import { mkdtemp, rm } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import type { MemberStatus } from "#store/member/index.ts";
import { peerTls } from "./certificates.ts";
import type { MemberSetup } from "./member-main.ts";
import { freePorts } from "../support/free-ports.ts";

export interface MemberClusterOptions {
  readonly count: number;
  /** The parent of the data directories. Defaults to the system's temporary directory. */
  readonly parent?: string;
  readonly snapshotLogBytes?: number;
  /** Whether consensus runs on its own thread, as in production. Defaults to true. */
  readonly isThreaded?: boolean;
}

export class MemberCluster implements AsyncDisposable {
  readonly directory: string;
  readonly members: readonly MemberProcess[];

  static async start(options: MemberClusterOptions): Promise<MemberCluster> {
    const directory = await mkdtemp(join(options.parent ?? tmpdir(), "kubun-members-"));
    const ids = Array.from({ length: options.count }, (_, i) => i + 1);
    const ports = freePorts(2 * options.count);
    const addresses = Object.fromEntries(ids.map((id, i) => [id, `127.0.0.1:${ports[i]}`]));
    const initialMembers = { voters: [ids], learners: [], addresses };
    const members = ids.map(async (memberId, i) => {
      const origin = { clusterId: "test", memberId, initialMembers };
      return new MemberProcess({
        directory: join(directory, `member-${memberId}`),
        origin,
        tls: await peerTls({ clusterId: "test", memberId }),
        isThreaded: options.isThreaded ?? true,
        peerPort: ports[i]!,
        apiPort: ports[options.count + i]!,
        ...(options.snapshotLogBytes === undefined ? {} : { snapshotLogBytes: options.snapshotLogBytes }),
      });
    });
    const cluster = new MemberCluster(directory, await Promise.all(members));
    await Promise.all(cluster.members.map((member) => member.start()));
    return cluster;
  }

  private constructor(directory: string, members: readonly MemberProcess[]) {
    this.directory = directory;
    this.members = members;
  }

  get endpoints(): readonly string[] {
    return this.members.map(({ endpoint }) => endpoint);
  }

  /** Waits for a leader whose term is the highest that a running member knows. */
  async leader(): Promise<MemberProcess> {
    for (let i = 0; i < 2_000; i++) {
      const running = this.members.filter((member) => member.isRunning);
      const known = await Promise.all(running.map(async (member) => ({ member, ...(await member.status()) })));
      const leading = known.filter(({ role }) => role === "leader").sort((left, right) => right.term - left.term)[0];
      if (leading !== undefined && known.every(({ term }) => term <= leading.term)) return leading.member;
      await Bun.sleep(5);
    }
    throw new Error("no member leads");
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await Promise.all(this.members.map((member) => member.kill()));
    await rm(this.directory, { recursive: true });
  }
}

export class MemberProcess {
  readonly setup: MemberSetup;
  #child: Bun.Subprocess<"pipe", "pipe", "inherit"> | undefined;
  #lines: AsyncIterator<string> | undefined;
  /** Responses arrive in request order. */
  #asked: Promise<unknown> = Promise.resolve();

  constructor(setup: MemberSetup) {
    this.setup = setup;
  }

  get id(): number {
    return this.setup.origin.memberId;
  }

  get endpoint(): string {
    return `http://127.0.0.1:${this.setup.apiPort}`;
  }

  get isRunning(): boolean {
    return this.#child !== undefined;
  }

  get pid(): number {
    return this.#child!.pid;
  }

  /** Waits until the member serves its API. There may be no leader yet. */
  async start(): Promise<void> {
    const command = [process.execPath, join(import.meta.dir, "member-main.ts"), JSON.stringify(this.setup)];
    this.#child = Bun.spawn(command, { stdin: "pipe", stdout: "pipe", stderr: "inherit" });
    this.#lines = linesOf(this.#child.stdout);
    const { value } = await this.#lines.next();
    if (value !== "ready") throw new Error(`member ${this.id} did not start`);
  }

  status(): Promise<MemberStatus> {
    return this.ask("status") as Promise<MemberStatus>;
  }

  /** See member-main.ts. */
  ask(line: string): Promise<unknown> {
    const answer = this.#asked.then(async () => {
      void this.#child!.stdin.write(`${line}\n`);
      void this.#child!.stdin.flush();
      const { value } = await this.#lines!.next();
      if (value === undefined) throw new Error(`member ${this.id} is gone`);
      return JSON.parse(value);
    });
    this.#asked = answer.catch(() => {});
    return answer;
  }

  /** Sends SIGKILL. */
  async kill(): Promise<void> {
    const child = this.#child;
    this.#child = undefined;
    child?.kill("SIGKILL");
    await child?.exited;
  }

  /** Stops the member gracefully, and waits for its process to exit. */
  async stop(): Promise<void> {
    const child = this.#child;
    this.#child = undefined;
    void child?.stdin.end();
    await child?.exited;
  }
}

async function* linesOf(stream: ReadableStream<Uint8Array>): AsyncGenerator<string> {
  const decoder = new TextDecoder();
  let rest = "";
  for await (const bytes of stream) {
    const lines = (rest + decoder.decode(bytes, { stream: true })).split("\n");
    rest = lines.pop()!;
    yield* lines;
  }
}
