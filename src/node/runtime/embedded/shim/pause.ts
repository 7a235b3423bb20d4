/** The shim's handle to a sandbox's pause process: its namespaces, its fence and its exit. */
import { openSync, writeFileSync, writeSync } from "node:fs";
import { MOUNT_ATTR } from "#lib/linux/index.ts";
import {
  architecture,
  createFileSystem,
  duplicateProcessFds,
  highestMappedId,
  hostUserNamespace,
  identifyProcess,
  openPidfd,
  pipe,
  type ProcessIdentity,
  signalProcess,
} from "#lib/linux/io.ts";
import { readJsonFile } from "#lib/base/io.ts";
import { RuntimeError } from "../../types.ts";
import { enterSandbox, pauseFds, planPause, sharesPidNamespace } from "../pause-plan.ts";
import { type RuntimePaths, pauseRecordPath, sandboxPath, type SandboxRecord } from "../records.ts";
import { barrierReleaseMessage } from "../steps.ts";
import { idMap, type UserNamespace } from "../user-namespace.ts";
import { writeJson } from "../files.ts";
import { createFence } from "./fence.ts";
import { waitForPipeEof } from "./pump.ts";
import { closeFds, startFailure } from "./shim-process.ts";
import { type SpawnOptions, spawnProgram, type StepFailure } from "./spawn.ts";

export class PauseProcess {
  /** A pidfd of the process. */
  readonly handle: number;
  readonly lifeline: number;
  readonly fence: number;
  /** Undefined unless the containers share a PID namespace. */
  readonly pidNamespace: number | undefined;
  /** Undefined if the sandbox runs in the host's user namespace. */
  readonly users: UserNamespace | undefined;
  /** Resolves when the process exits. */
  readonly ended: Promise<void>;
  readonly #sandbox: SandboxRecord;
  readonly #identity: ProcessIdentity;

  /** Starts the process, which creates the namespaces. */
  static async start(paths: RuntimePaths, sandbox: SandboxRecord, program: number): Promise<PauseProcess> {
    const { id, config, hostId } = sandbox;
    // A previous shim may have received the same request.
    signalProcess(readJsonFile<ProcessIdentity>(pauseRecordPath(paths, id)));
    const opened: number[] = [];
    const open = <Fds extends readonly number[]>(fds: Fds) => {
      opened.push(...fds);
      return fds;
    };
    try {
      const [gate, opener] = open(pipe());
      const [lifeline, lifelineEnd] = open(pipe());
      const [fence] = open([createFence()] as const);
      const files = { lifeline, lifelineEnd, fence };
      const [emptyRoot] = sharesPidNamespace(config) ? open([createEmptyRoot()]) : [];
      const [network] = config.networkOf === undefined ? [] : open([openPause(paths, config.networkOf).handle]);
      const hostIds = hostUserNamespace();
      const hostGidMax = hostIds && highestMappedId(hostIds.gid);
      const plan = { config, program, directory: sandboxPath(paths, id), gate, files, emptyRoot, network, hostGidMax };
      const { reportedPid, started } = spawnProgram({
        files: [program, gate, emptyRoot, network, ...Object.values(files)],
        steps: (statusFd) => planPause({ ...plan, statusFd, architecture: architecture() }),
      });
      const pid = await reportedPid;
      if (pid === undefined) throw creationFailure(await started);
      if (hostId !== undefined)
        for (const ids of ["uid", "gid"]) writeFileSync(`/proc/${pid}/${ids}_map`, idMap(hostId));
      // Record the process before opening the gate, so that no process leaks if the shim is killed.
      writeJson(pauseRecordPath(paths, id), identifyProcess(pid));
      writeSync(opener, barrierReleaseMessage);
      const failure = await started;
      if (failure) throw creationFailure(failure);
    } finally {
      closeFds(opened);
    }
    return PauseProcess.adopt(paths, sandbox);
  }

  /** Throws if the process has exited. */
  static adopt(paths: RuntimePaths, sandbox: SandboxRecord): PauseProcess {
    const { identity, handle } = openPause(paths, sandbox.id);
    const opened = [handle];
    try {
      return new PauseProcess(sandbox, identity, opened);
    } catch (error) {
      closeFds(opened);
      throw error;
    }
  }

  private constructor(sandbox: SandboxRecord, identity: ProcessIdentity, opened: number[]) {
    const { config, hostId } = sandbox;
    const keep = (fd: number) => {
      opened.push(fd);
      return fd;
    };
    const namespace = (kind: string) => keep(openSync(`/proc/${identity.pid}/ns/${kind}`, "r"));
    this.#sandbox = sandbox;
    this.#identity = identity;
    this.handle = opened[0]!;
    const { lifeline, fence } = duplicateProcessFds(this.handle, {
      lifeline: pauseFds.lifeline,
      fence: pauseFds.fence,
    });
    this.lifeline = keep(lifeline);
    this.fence = keep(fence);
    this.pidNamespace = sharesPidNamespace(config) ? namespace("pid") : undefined;
    this.users = hostId === undefined ? undefined : { namespace: namespace("user"), hostId };
    this.ended = waitForPipeEof(lifeline);
  }

  /** Wraps a program so that it runs inside the sandbox. Its steps may use this object's descriptors. */
  inside({ files, steps }: SpawnOptions): SpawnOptions {
    return {
      files: [...files, this.handle, this.users?.namespace],
      steps: (statusFd) => [...enterSandbox(this.#sandbox.config, this.handle), ...steps(statusFd)],
    };
  }

  /** Kills the pause process, which makes the sandbox's monitors kill their containers. */
  kill(): void {
    signalProcess(this.#identity);
  }

  /** Closes the descriptors. Call it after `ended`, once nothing uses them anymore. */
  close(): void {
    closeFds([this.handle, this.lifeline, this.fence, this.pidNamespace, this.users?.namespace]);
  }
}

function openPause(paths: RuntimePaths, sandboxId: string) {
  const identity = readJsonFile<ProcessIdentity>(pauseRecordPath(paths, sandboxId));
  const handle = openPidfd(identity);
  if (handle === undefined) throw new RuntimeError("NotRunning", "the sandbox's pause process has ended");
  return { identity: identity!, handle };
}

const createEmptyRoot = (): number => createFileSystem("tmpfs", { mode: "555" }, MOUNT_ATTR.RDONLY);

const creationFailure = (failure: StepFailure | undefined): RuntimeError =>
  new RuntimeError("CreateFailed", failure ? startFailure(failure, "/pause").message : "the pause process was killed");
