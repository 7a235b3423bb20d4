/**
 * Looks after a server whose replica has failed, while its pods run in offline mode
 * (docs/internals/store.md#replacing-a-failed-replica). Every repair ends in a restart of the node:
 *
 * - A replica that stopped while running is opened again as soon as its disk can be written.
 * - A replica that did not open is replaced with the consent of the other servers. It is also opened again when its
 *   files change, as after `agent recover`.
 */
import { existsSync, readdirSync, rmSync, statSync } from "node:fs";
import { join } from "node:path";
import type { ComponentProblem } from "#api/problems/index.ts";
import { errorMessage, sleep, untilAborted } from "#lib/base/index.ts";
import { Quarantine } from "#lib/scrub/io.ts";
import { type ReplacementAnswer, storeFailureLengthMax } from "#store/cluster/index.ts";
import { CorruptionError } from "#store/member/index.ts";
import { startingAdminSocketNode } from "../../admin-socket/methods.ts";
import { writeProbe } from "../../common/data-directory.host.ts";
import { fetchNodeMembership } from "../../common/membership.ts";
import { adminSocketServer, endNode, nodeIdentity } from "../../common/node.ts";
import { subprocesses } from "../../common/subprocesses.host.ts";
import {
  type ComponentEnvironment,
  defineHostComponent,
  type DependencyValues,
  startedComponent,
  whileRunning,
} from "../../components/component.ts";
import { ownRunner } from "../../components/runner.ts";
import { ConfigError } from "../../config/config-error.ts";
import { readNodeFile, writeNodeFile } from "../../config/data-directory/node-file.ts";
import type { DataPaths } from "../../config/data-directory/paths.ts";
import { hasRealPods } from "../../config/features.ts";
import type { ReplicaComparison } from "../../recovery/replica-comparison.ts";
import { isOnProbation } from "../../probation/probation-protocol.ts";
import { apiAddress } from "../api/api-address.host.ts";
import { apiListeners } from "../api/api-listeners.host.ts";
import { FailedReplicaSurvey } from "./failed-replica-survey.host.ts";
import { remedyOf } from "./remedy.ts";
import { exitAsRemoved, isReplicaFile } from "./replica-io.host.ts";
import { storeAttempt } from "./store.ts";

const roundMs = 2_000;
/** Unlike damage, an I/O error can pass without a change to the files. */
const ioRetryMs = 5 * 60_000;

const needs = {
  attempt: storeAttempt,
  identity: nodeIdentity,
  runner: ownRunner,
  socket: adminSocketServer,
  subprocesses,
  endNode,
  apiAddress: whileRunning(apiAddress),
  apiListeners: whileRunning(apiListeners),
};
type Context = ComponentEnvironment & DependencyValues<typeof needs>;

export const storeRepair = defineHostComponent({
  name: "store-repair",
  runsIn: "agent",
  isEnabled: ({ datastore }) => datastore === undefined,
  needs,
  async start(context, { signal, fail, isBlockedBy }) {
    const { attempt, identity } = context;
    if (attempt.store === undefined) await new ReplicaRepair(context, await attempt.failed, isBlockedBy).run(signal);

    identity.changeCluster({ replica: "created" });
    let problem: ComponentProblem | undefined;
    const setProblem = (next: ComponentProblem): void => {
      problem = next;
    };
    attempt.failed.then((error) => new ReplicaRepair(context, error, setProblem).run(signal)).catch(fail);
    return startedComponent(() => problem);
  },
  health: (findProblem) => findProblem(),
});

class ReplicaRepair {
  readonly #context: Context;
  readonly #detail: string;
  readonly #wasRunning: boolean;
  readonly #onProblem: (problem: ComponentProblem) => void;
  readonly #retryAtMs: number;
  /** The state of the disk in the first round, and in the latest round. */
  #firstState: string | undefined;
  #lastState: string | undefined;

  constructor(context: Context, error: unknown, onProblem: (problem: ComponentProblem) => void) {
    this.#context = context;
    this.#detail = errorMessage(error);
    this.#wasRunning = context.attempt.store !== undefined;
    this.#onProblem = onProblem;
    this.#retryAtMs = error instanceof CorruptionError ? Infinity : context.world.clock.monotonicMs() + ioRetryMs;
  }

  /** Rejects when the node stops, or with ConfigError if staying up would serve no purpose. */
  async run(signal: AbortSignal): Promise<never> {
    const { world, config, paths, print, endNode } = this.#context;
    const message = `${this.#detail}. ${this.#report(await isWritable(paths), undefined)}`;
    const hasPurpose = !isOnProbation && (hasRealPods(config) || this.#peers.length > 0);
    if (!hasPurpose && !this.#wasRunning) throw new ConfigError(message);
    print("store failed", message);
    await this.#withdrawApi();

    await using survey = new FailedReplicaSurvey(this.#context);
    let isDone = false;
    for (;;) {
      try {
        isDone ||= await this.#tryToRepair(survey);
      } catch (error) {
        world.log.warn("failed to repair the store", { error });
      }
      if (isDone) {
        await survey[Symbol.asyncDispose]();
        endNode("reopened");
      }
      await untilAborted(sleep(world.clock, roundMs), signal);
    }
  }

  get #peers() {
    const { identity, config } = this.#context;
    return identity.cluster.servers.filter(({ name }) => name !== config.nodeName);
  }

  /** Makes clients fail over to the other servers. */
  async #withdrawApi(): Promise<void> {
    const { socket, runner, subprocesses, identity, apiAddress, apiListeners } = this.#context;
    socket.offer({
      ...startingAdminSocketNode(() => subprocesses.componentsWith(runner)),
      stopPods: () => subprocesses.stopPods(),
      subprocesses: () => subprocesses.list(),
      offline: () => subprocesses.offlineMode.status,
      useServers: async (servers) => identity.changeCluster({ servers }),
    });
    await Promise.all([apiAddress.stop(), apiListeners.stop()]);
  }

  /** Returns whether the node should restart. */
  async #tryToRepair(survey: FailedReplicaSurvey): Promise<boolean> {
    const { world, paths } = this.#context;
    const isDiskWritable = await isWritable(paths);
    const state = JSON.stringify([isDiskWritable, describeFiles(paths)]);
    this.#firstState ??= state;
    // Wait until whoever changes the files has finished.
    const hasChanged = state !== this.#firstState && state === this.#lastState;
    this.#lastState = state;
    if (isDiskWritable && (this.#wasRunning || hasChanged || world.clock.monotonicMs() > this.#retryAtMs)) return true;

    const answer = await this.#askPeers(isDiskWritable && state === this.#firstState);
    if (answer?.type === "removed") exitAsRemoved(world, paths);
    // A replica that stopped while running still holds its log and its port.
    const compares = answer === undefined && this.#peers.length > 0 && !this.#wasRunning;
    if (!compares) await survey[Symbol.asyncDispose]();
    if (answer?.type === "granted") this.#becomeMember(answer.memberId);
    else this.#report(isDiskWritable, answer, compares ? await survey.compare() : undefined);
    return answer?.type === "granted";
  }

  /** Also tells the cluster about the failure. Returns undefined if no server with a quorum answers. */
  async #askPeers(wantsReplacement: boolean): Promise<ReplacementAnswer | undefined> {
    const { world, config, paths, identity } = this.#context;
    const { cluster } = identity;
    const detail = this.#detail.slice(0, storeFailureLengthMax);
    const failure = { clusterId: cluster.clusterId, detail, wantsReplacement };
    for (const peer of this.#peers) {
      try {
        const { type, replacement } = await fetchNodeMembership(
          { nodeName: config.nodeName, cluster },
          paths,
          { peer },
          { failure },
        );
        if (replacement !== undefined) return replacement;
        if (type === "former") return { type: "refused", reason: "the cluster was restored without this server" };
      } catch (error) {
        world.log.debug("failed to report the store's failure", { server: peer.name, error });
      }
    }
    return undefined;
  }

  /** One write switches to the new ID, and makes the next start set the old files aside. */
  #becomeMember(memberId: number): void {
    const { world, paths } = this.#context;
    // `identity` would keep the new ID after a failed write, and the next round would ask to replace that member.
    const file = readNodeFile(paths.node);
    if (file === undefined) throw new Error(`${paths.node} is missing`);
    writeNodeFile(paths.node, {
      ...file,
      cluster: { ...file.cluster, memberId, clusterInit: false, replica: "obsolete" },
    });
    new Quarantine(world, paths.quarantine).report({ path: paths.member, damage: this.#detail, source: "peer" });
  }

  /** Returns the remedy. */
  #report(isDiskWritable: boolean, answer: ReplacementAnswer | undefined, comparison?: ReplicaComparison): string {
    const { nodeName, dataDirectory } = this.#context.config;
    const remedy = remedyOf({
      nodeName,
      dataDirectory,
      hasPeers: this.#peers.length > 0,
      isDiskWritable,
      answer,
      comparison,
    });
    this.#onProblem({ code: "StoreFailed", detail: this.#detail, remedy });
    return remedy;
  }
}

/** A full disk counts as writable, because the store starts on it. */
async function isWritable(paths: DataPaths): Promise<boolean> {
  // `member/` may be on a disk of its own.
  const memberProbe = join(paths.member, "probe.tmp");
  try {
    await writeProbe(paths.probe);
    await writeProbe(memberProbe);
    rmSync(memberProbe);
    return true;
  } catch (error) {
    return /ENOENT|ENOSPC|EDQUOT/.test(errorMessage(error));
  }
}

/** The result changes whenever a file of the replica does. */
function describeFiles({ member }: DataPaths): string {
  try {
    const names = existsSync(member) ? readdirSync(member).filter(isReplicaFile).toSorted() : [];
    return names.map((name) => `${name} ${statSync(join(member, name)).ctimeMs}`).join();
  } catch (error) {
    return errorMessage(error);
  }
}
