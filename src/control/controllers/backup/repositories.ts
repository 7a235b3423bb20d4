/** Opens the repositories of one target: for this server, and for the kubelets that it sends to them. */
import { type Client, ifFound, resourceReferences } from "#api/client/index.ts";
import {
  backupSecretNamespace,
  type BackupTarget,
  clusterRepository,
  type JobReport,
  keeperOf,
  type RepositoryGrant,
  type RepositoryName,
  repositoryUrl,
  serverPathsOf,
} from "#api/index.ts";
import { type Cancel, errorMessage, joinHostPort, linesOf, repeat, type World } from "#lib/base/index.ts";
import { type OpenRepository, type Repository, type RepositoryAccess, ResticError } from "#lib/restic/index.ts";
import { isNodeReady, kubeletOf } from "../volume-move/plan.ts";
import type { BackupEngine } from "./engine.ts";
import { keyOfRepository } from "./plan.ts";

export interface BackupContext {
  readonly world: World;
  readonly client: Client;
  readonly engine: BackupEngine;
  /** `signal` ends all work. */
  readonly signal: AbortSignal;
}

/** A kubelet forgets a grant after a minute, and when it starts again. restic repeats a request for about a minute. */
const renewalMs = 5_000;
const answerMsMax = 60_000;
const reportLengthMax = 2 ** 20;

export class Repositories implements Disposable {
  readonly #context: BackupContext;
  readonly #password: string;
  readonly #credentials: Readonly<Record<string, string>>;
  readonly #renewals: Cancel[] = [];
  /** The key has the repository, the node that may use it, and its rights. */
  readonly #grants = new Map<string, Promise<Pick<Repository, "url" | "credentials" | "isOnNode" | "keeper">>>();

  /** Rejects if the Secret of the target has no password. */
  static async open(context: BackupContext, { secretName: name }: BackupTarget): Promise<Repositories> {
    const secret = await ifFound(
      context.client.get(resourceReferences.secrets, { namespace: backupSecretNamespace, name }),
    );
    const { password, ...others } = secret?.data ?? {};
    if (!password)
      throw new Error(`the Secret ${backupSecretNamespace}/${name} does not exist, or has no key "password"`);
    const decoded = Object.entries(others).map(([key, value]) => [
      key,
      new TextDecoder().decode(Uint8Array.fromBase64(value)),
    ]);
    return new Repositories(context, password, Object.fromEntries(decoded));
  }

  private constructor(context: BackupContext, password: string, credentials: Readonly<Record<string, string>>) {
    this.#context = context;
    this.#password = password;
    this.#credentials = credentials;
  }

  /** This server opens each repository with the password of the user. */
  async onLeader(name: RepositoryName, access: RepositoryAccess): Promise<OpenRepository> {
    return this.#openHere(name, access, this.#password);
  }

  /** Returns what a kubelet needs to use the repository. It gets the password of this repository only. */
  async forNode(name: RepositoryName, nodeName: string, access: "read" | "append"): Promise<Repository> {
    const password = await this.#context.engine.passwordOfNode(this.#password, name.name);
    return { ...(await this.#reach(name, nodeName, access)), label: labelOf(name), password };
  }

  /** Makes sure that the repository exists, and that its node can open it. `onMissing` may refuse a new one. */
  async prepare(name: RepositoryName, onMissing: () => Promise<void>): Promise<void> {
    const repository = await this.onLeader(name, "full");
    const isNew = await failsWith("NoRepository", repository.unlock());
    if (isNew) {
      await onMissing();
      await repository.init();
    }
    if (name.name === clusterRepository) return;
    const password = await this.#context.engine.passwordOfNode(this.#password, name.name);
    const lacksKey =
      isNew || (await failsWith("WrongPassword", (await this.#openHere(name, "full", password)).unlock()));
    if (lacksKey) await repository.addPassword(password);
  }

  [Symbol.dispose](): void {
    for (const cancel of this.#renewals) cancel();
  }

  async #openHere(name: RepositoryName, access: RepositoryAccess, password: string): Promise<OpenRepository> {
    const { engine, signal } = this.#context;
    return engine.restic.open(
      { ...(await this.#reach(name, engine.nodeName, access)), label: labelOf(name), password },
      signal,
    );
  }

  async #reach({ place, name }: RepositoryName, user: string, access: RepositoryAccess) {
    const keeper = keeperOf(place);
    if (keeper === undefined) return { url: repositoryUrl(place, name), credentials: this.#credentials };
    const { nodeName, folder } = keeper;
    if (nodeName === user && folder !== undefined) return { url: repositoryUrl(folder, name), credentials: {} };
    const key = `${keyOfRepository({ place, name })} ${user} ${access}`;
    return this.#grants.getOrInsertComputed(key, () => this.#grant(nodeName, { folder, name, access }));
  }

  async #grant(nodeName: string, wanted: Omit<RepositoryGrant, "token">) {
    const { world, client, signal } = this.#context;
    const node = await ifFound(client.get(resourceReferences.nodes, { name: nodeName }));
    if (!isNodeReady(node))
      throw new Error(`the node ${nodeName}, which keeps the repository ${wanted.name}, is not ready`);
    const token = world.random.bytes(24).toHex();
    const send = async (): Promise<void> => {
      const grant: RepositoryGrant = { token, ...wanted };
      for await (const _ of post(this.#context, { nodeName, path: "grant" }, grant));
    };
    await send();
    // restic reports a node that stays away.
    const renew = () =>
      send().catch((error: unknown) => world.log.debug("a grant was not renewed", { nodeName, error }));
    if (!signal.aborted) this.#renewals.push(repeat(world.clock, renewalMs, renew));
    const { address, port } = kubeletOf(node);
    return {
      url: `rest:https://${joinHostPort(address, port)}/backups/repository/`,
      credentials: { RESTIC_REST_USERNAME: "kubun", RESTIC_REST_PASSWORD: token },
      isOnNode: true,
      keeper: { nodeName, address, port, isBehindNat: serverPathsOf(node).some(({ seenAs }) => seenAs !== address) },
    };
  }
}

export const labelOf = ({ place, name }: RepositoryName): string => `the repository ${name} in ${place}`;

export const hasReason = (error: unknown, ...reasons: readonly ResticError["reason"][]): boolean =>
  error instanceof ResticError && reasons.includes(error.reason);

async function failsWith(reason: ResticError["reason"], work: Promise<void>): Promise<boolean> {
  try {
    await work;
    return false;
  } catch (error) {
    if (hasReason(error, reason)) return true;
    throw error;
  }
}

/** The connection to a kubelet has failed, so its job may succeed when it is asked again. */
export class NodeSilentError extends Error {
  override readonly name = "NodeSilentError";
}

/** Has a kubelet do a job, and resolves with its result. Rejects with ResticError or NodeSilentError. */
export async function runJob<Result>(
  context: BackupContext,
  { nodeName, path }: { readonly nodeName: string; readonly path: "save" | "restore" },
  job: object,
  onProgress: (text: string) => void = () => undefined,
): Promise<Result> {
  for await (const line of post(context, { nodeName, path }, job)) {
    const report = JSON.parse(line) as JobReport<Result>;
    if ("result" in report) return report.result;
    if ("error" in report) throw new ResticError(report.reason, `on ${nodeName}, ${report.error}`);
    onProgress(report.progress);
  }
  throw new NodeSilentError(`the node ${nodeName} has closed the connection`);
}

/** Yields the lines of the answer. */
async function* post(
  { world, client, signal }: BackupContext,
  { nodeName, path }: { readonly nodeName: string; readonly path: string },
  body: object,
): AsyncGenerator<string> {
  const end = new AbortController();
  const watchSilence = () =>
    world.clock.after(answerMsMax, () => end.abort(new Error("it has sent nothing for a minute")));
  let cancel = watchSilence();
  try {
    const response = await client.raw(`/api/v1/nodes/${encodeURIComponent(nodeName)}/proxy/backups/${path}`, {
      method: "POST",
      body: JSON.stringify(body),
      signal: AbortSignal.any([signal, end.signal]),
    });
    for await (const line of linesOf(response.body!, reportLengthMax)) {
      cancel();
      cancel = watchSilence();
      yield line;
    }
  } catch (error) {
    signal.throwIfAborted();
    throw new NodeSilentError(`the node ${nodeName} does not answer: ${errorMessage(error)}`, { cause: error });
  } finally {
    cancel();
    end.abort();
  }
}
