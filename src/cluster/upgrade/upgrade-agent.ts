/** A node's side of an upgrade: it reports to the servers and carries out their instructions. */
import { existsSync, readdirSync, statSync } from "node:fs";
import { link, rm } from "node:fs/promises";
import { dirname, join } from "node:path";
import * as v from "valibot";
import type { Client } from "#api/client/index.ts";
import { errorMessage, sleep, type World } from "#lib/base/index.ts";
import { readJsonResponse } from "#lib/base/schema/index.ts";
import { removeTreeDurablySync } from "#lib/linux/io.ts";
import { clusterApiPaths, nodeFormatsQuery, ownNodeFormats } from "#store/cluster/index.ts";
import { removeDurablySync, renameDurablySync, syncDirectory } from "#lib/base/io.ts";
import { copyBinary, inspectBinary, receivedBytes, receiveBinaryChunk, sha256OfFile } from "./binaries.ts";
import { planNodeUpgrade } from "./plan.ts";
import {
  type Binary,
  ChecksumError,
  type UpgradeInstruction,
  upgradeInstructionSchema,
  type NodeUpgradeReport,
  type BinarySlot,
} from "./records.ts";
import {
  readUpgradeState,
  upgradeStatePath,
  type UpgradeState,
  withUpgradeProblem,
  writeUpgradeState,
} from "./state.ts";

/** A probation ends as `proven`, after which the binary is installed, or as `rejected`. */
export type ProbationResult = "proven" | "rejected";

export interface RunningBinary {
  /** Display text for reports. */
  readonly version: string;
  /** Go's name for the architecture, such as `amd64`. */
  readonly architecture: string;
  /** False when running from source. */
  readonly isCompiled: boolean;
  /** Whether the running binary is on probation: it is not installed yet, and the previous binary supervises it. */
  readonly isOnProbation: boolean;
}

export interface UpgradeAgentOptions {
  readonly world: World;
  readonly running: RunningBinary;
  readonly paths: {
    /** The state directory. */
    readonly upgrade: string;
    /** Where the old binary is kept for a rollback. */
    readonly previousBinary: string;
    /** The installed binary. Default: this process's executable. */
    readonly binaryPath?: string;
    /** Refers to the running binary even if its file has been replaced. Default: `/proc/self/exe`. */
    readonly runningBinary?: string;
  };
  readonly nodeName: string;
  /** Servers download the binaries for all architectures, and serve them to other nodes. */
  readonly isServer: boolean;
  /** Returns the highest cluster format that the data directory may hold. */
  readonly dataFormat: () => number;
  /** Acts as this node. */
  readonly client: Client;
  /** Returns a client for each other server. */
  readonly servers: () => readonly Client[];
  /** Returns the name of a subprocess that had to be replaced, if there is one. */
  readonly failedSubprocess: () => string | undefined;
  /** Stops the node, so that a probation can begin or end. */
  readonly stopNode: (why: "probation" | ProbationResult) => void;
}

/**
 * Cached checksum of `runningBinary`, by path. A node that an upgrade skips is notified of that upgrade repeatedly,
 * and would otherwise hash the binary each time.
 */
const knownSha256 = new Map<string, string>();
const retryMs = 250;
const requestMsMax = 5_000;
const pieceMsMax = 60_000;

export class UpgradeAgent {
  readonly #options: UpgradeAgentOptions;
  readonly #signal: AbortSignal;
  readonly #paths: Required<UpgradeAgentOptions["paths"]>;
  readonly #directory: string;
  #state: UpgradeState | undefined;
  #desiredBinary: BinarySlot = "new";
  #runningSha256 = "";

  constructor(options: UpgradeAgentOptions, signal: AbortSignal) {
    this.#options = options;
    this.#signal = signal;
    this.#paths = { binaryPath: process.execPath, runningBinary: "/proc/self/exe", ...options.paths };
    this.#directory = options.paths.upgrade;
    this.#state = readUpgradeState(this.#directory);
  }

  /** Runs until no upgrade is in progress, the node stops, or the signal aborts. */
  async run(): Promise<void> {
    const { world } = this.#options;
    const { runningBinary } = this.#paths;
    this.#runningSha256 = knownSha256.get(runningBinary) ?? (await sha256OfFile(runningBinary));
    knownSha256.set(runningBinary, this.#runningSha256);
    while (!this.#signal.aborted) {
      const pauseMs = await this.#round().catch((error: unknown) => {
        // Expected while the servers restart.
        world.log.debug("failed to fetch the upgrade instruction, retrying", { error });
        return retryMs;
      });
      if (pauseMs === undefined) return;
      await sleep(world.clock, pauseMs);
    }
  }

  /** Returns the delay before the next round, or undefined to stop. */
  async #round(): Promise<number | undefined> {
    const { world, running, failedSubprocess } = this.#options;
    const failed = running.isOnProbation ? failedSubprocess() : undefined;
    if (failed !== undefined) {
      world.log.error(`the ${failed} subprocess exited during probation`);
      return this.#stop("rejected");
    }
    // List the files to clean up before fetching the instruction. An upgrade may begin right after the fetch, and its
    // files must not be on the list.
    const files = existsSync(this.#directory) ? readdirSync(this.#directory) : [];
    const instruction = await this.#fetchInstruction();
    if (instruction === undefined || instruction.id !== this.#state?.id) {
      if (running.isOnProbation) return this.#stop("rejected");
      this.#cleanUp(files.filter((name) => name !== instruction?.id));
      if (instruction !== undefined) this.#begin(instruction);
      return instruction === undefined ? undefined : 0;
    }
    // The leader must learn that this node has seen a rollback before the node acts on it.
    if (instruction.desiredBinary !== this.#desiredBinary) {
      if (instruction.desiredBinary === "old") this.#restorePreviousBinary(this.#state);
      this.#desiredBinary = instruction.desiredBinary;
      return 0;
    }
    return this.#carryOut(instruction, this.#state);
  }

  async #carryOut(instruction: UpgradeInstruction, state: UpgradeState): Promise<number | undefined> {
    const action = planNodeUpgrade(instruction, this.#report(state));
    if (action === "wait") return instruction.pollIntervalMs;
    if (action === "keep") return this.#stop("proven");
    if (action === "reject") return this.#stop("rejected");
    try {
      if (action === "try") return await this.#beginProbation(instruction, state);
      if (!(await this.#prepare(instruction, state))) return retryMs;
      this.#save({ ...state, isPrepared: true });
    } catch (error) {
      // Update the state in memory first, because the problem may be a full disk.
      this.#state = withUpgradeProblem(state, instruction.desiredBinary, errorMessage(error));
      this.#save(this.#state);
    }
    return 0;
  }

  async #fetchInstruction(): Promise<UpgradeInstruction | undefined> {
    const body = JSON.stringify({ report: this.#state && this.#report(this.#state) });
    const signal = AbortSignal.any([this.#signal, AbortSignal.timeout(requestMsMax)]);
    const path = clusterApiPaths.upgradeReports + nodeFormatsQuery(ownNodeFormats(this.#options.running));
    const response = await this.#options.client.raw(path, { method: "POST", body, signal });
    return (await readJsonResponse(v.object({ order: v.optional(upgradeInstructionSchema) }), response, "the server"))
      .order;
  }

  #report({ id, sha256, isPrepared, problems }: UpgradeState): NodeUpgradeReport {
    const runningBinary = this.#runningSha256 === sha256.old ? "old" : "new";
    const isCurrent = isPrepared && sha256.old === sha256.new;
    const desiredBinary = this.#desiredBinary;
    const { version, isOnProbation } = this.#options.running;
    return {
      id,
      version,
      onProbation: isOnProbation,
      isPrepared,
      desiredBinary,
      runningBinary: isCurrent ? "both" : runningBinary,
      problem: runningBinary === desiredBinary ? undefined : problems[desiredBinary],
    };
  }

  #begin({ id, binaries }: UpgradeInstruction): void {
    const { architecture } = this.#options.running;
    const old = this.#runningSha256;
    const sha256 = { old, new: binaries.find((binary) => binary.architecture === architecture)?.sha256 ?? old };
    this.#state = { id, binaryPath: this.#paths.binaryPath, sha256, isPrepared: false, problems: {} };
  }

  /** Does everything that can fail while the node is still running. Returns false if no server has the binary yet. */
  async #prepare({ id, binaries }: UpgradeInstruction, state: UpgradeState): Promise<boolean> {
    const { architecture, isCompiled } = this.#options.running;
    const own = binaries.find((binary) => binary.architecture === architecture);
    if (own === undefined) throw new Error(`there is no binary for its architecture, ${architecture}`);
    if (!isCompiled) throw new Error("it runs from source, not from a compiled binary");
    this.#save(state);
    const isCurrent = own.sha256 === state.sha256.old;
    for (const binary of this.#options.isServer ? binaries : isCurrent ? [] : [own]) {
      if (!(await this.#fetch(binary, join(this.#directory, id, binary.sha256)))) return false;
    }
    if (isCurrent) return true;
    await inspectBinary(await this.#stage(state, "new"), this.#options.dataFormat());
    await this.#keepRunningBinary(state);
    return true;
  }

  async #fetch(binary: Binary, path: string): Promise<boolean> {
    const { servers, world } = this.#options;
    const all = servers();
    const first = Math.floor(world.random.float() * all.length);
    for (const server of [...all.slice(first), ...all.slice(0, first)]) {
      while (!existsSync(path)) {
        const piece = await this.#fetchPiece(server, binary, receivedBytes(path));
        if (piece === undefined || piece.length === 0) break;
        await receiveBinaryChunk(path, piece, binary);
      }
    }
    return existsSync(path);
  }

  /** Returns undefined if the server does not respond or does not have the binary. */
  async #fetchPiece(server: Client, { sha256 }: Binary, offset: number): Promise<Uint8Array | undefined> {
    const signal = AbortSignal.any([this.#signal, AbortSignal.timeout(pieceMsMax)]);
    const init = { signal, headers: { "Accept-Encoding": "identity" } };
    return server
      .raw(`${clusterApiPaths.upgradeBinaries}/${sha256}?offset=${offset}`, init)
      .then((response) => response.bytes())
      .catch(() => undefined);
  }

  /** Copies a binary next to the installed one, so that a single rename can install it. Returns its path. */
  async #stage(state: UpgradeState, side: BinarySlot): Promise<string> {
    const path = this.#stagedPath(state, side);
    const sha256 = state.sha256[side];
    const source = side === "old" ? this.#paths.previousBinary : join(this.#directory, state.id, sha256);
    if (!existsSync(path)) await copyBinary(source, path);
    if ((await sha256OfFile(path)) !== sha256) throw new ChecksumError(`${path} does not have the checksum ${sha256}`);
    return path;
  }

  /** Includes the node name, because several nodes on one machine may run the same file. */
  #stagedPath({ binaryPath }: UpgradeState, side: BinarySlot): string {
    return `${binaryPath}.${side}-on-${this.#options.nodeName}`;
  }

  /** Saves the running binary for a rollback. A hard link needs no space, but works only within one file system. */
  async #keepRunningBinary(state: UpgradeState): Promise<void> {
    const { binaryPath, runningBinary, previousBinary } = this.#paths;
    const copy = () => copyBinary(runningBinary, previousBinary);
    const displaced = this.#displacedPath(state);
    if (existsSync(previousBinary) && !existsSync(displaced)) renameDurablySync(previousBinary, displaced);
    await rm(previousBinary, { force: true });
    if (statSync(binaryPath).ino !== statSync(runningBinary).ino) await copy();
    else await link(binaryPath, previousBinary).catch(copy);
    await syncDirectory(dirname(previousBinary));
  }

  /** Undoes `#keepRunningBinary` once a failed upgrade has left this node with its old binary installed. */
  #restorePreviousBinary(state: UpgradeState): void {
    const displaced = this.#displacedPath(state);
    const isRolledBack = this.#runningSha256 === state.sha256.old && !this.#options.running.isOnProbation;
    if (isRolledBack && existsSync(displaced)) renameDurablySync(displaced, this.#paths.previousBinary);
  }

  /** Holds the former `previousBinary` until the upgrade has succeeded. */
  #displacedPath({ id }: UpgradeState): string {
    return join(this.#directory, id, "previous");
  }

  async #beginProbation(
    { desiredBinary: side, probationTimeoutMs }: UpgradeInstruction,
    state: UpgradeState,
  ): Promise<undefined> {
    const probation = { side, path: await this.#stage(state, side), timeMs: probationTimeoutMs };
    if (this.#signal.aborted) return undefined;
    this.#save({
      ...withUpgradeProblem(state, side, `the node was stopped while the ${side} binary was on probation`),
      probation,
    });
    return this.#stop("probation");
  }

  /** `names` are entries in the state directory. Only upgrades' directories are removed, not the uploads. */
  #cleanUp(names: readonly string[]): void {
    const state = this.#state;
    if (state) this.#restorePreviousBinary(state);
    const staged = state ? [this.#stagedPath(state, "old"), this.#stagedPath(state, "new")] : [];
    const own = names.filter(isUpgradeId).map((name) => join(this.#directory, name));
    for (const path of [...staged, ...own]) removeTreeDurablySync(path);
    removeDurablySync(upgradeStatePath(this.#directory));
    this.#state = undefined;
  }

  #save(state: UpgradeState): void {
    writeUpgradeState(this.#directory, state);
    this.#state = state;
  }

  #stop(why: Parameters<UpgradeAgentOptions["stopNode"]>[0]): undefined {
    this.#options.stopNode(why);
    return undefined;
  }
}

const isUpgradeId = (name: string): boolean => /^[\da-f]{8}(-[\da-f]{4}){3}-[\da-f]{12}$/.test(name);
