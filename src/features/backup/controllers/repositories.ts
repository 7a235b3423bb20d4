/**
 * Opens the repositories in one backup target, for this server and for the kubelets that it sends jobs to.
 *
 * The storage is not trusted (docs/internals/backups.md#passwords-and-pinned-keys). Each repository has its own
 * password, and is used only after its master key matches the digest pinned in the store.
 */
import { undefinedIfNotFound, resourceReferences } from "#api/client/index.ts";
import { isNodeReady, isReason, kubeletEndpointOf, kubeletPortDefault } from "#api/index.ts";
import { callKubelet, type KubeletCall, kubeletResponseBytesMax, streamFromKubelet } from "#api/kubelet/index.ts";
import { serverNetworkPathsOf } from "#api/kubun/index.ts";
import { assert, type Cancel, errorMessage, joinHostPort, linesOf, repeat } from "#lib/base/index.ts";
import { decodeJson, SchemaError, validate } from "#lib/base/schema/index.ts";
import {
  backupSecretNamespace,
  clusterRepository,
  repositoryHostOf,
  type RepositoryGrant,
  type RepositoryListing,
  type RepositoryQuery,
  repositoryUrl,
} from "../api/backups.ts";
import {
  findPassword,
  previousPasswordKey,
  passwordGenerationOf,
  generationOfPassword,
  repositoryDirectory,
  storageCredentialsOf,
} from "../api/generations.ts";
import { backupJobReportSchema } from "../api/job-reports.ts";
import { type Backup, backups, type BackupTarget, type RepositoryName } from "../api/kinds/backup.ts";
import { repositoryHostRoutes } from "../api/kubelet-routes.ts";
import {
  resticErrorOf,
  type OpenRepository,
  type Repository,
  type RepositoryAccess,
  ResticError,
  type ResticSnapshot,
} from "../restic/index.ts";
import { repositoryHistoryOf, repositoryKeyOf } from "./backup/plan.ts";
import { type Timeout, backupTimeoutOf, withDeadline, withSignals } from "./deadline.ts";
import type { BackupContext } from "./engine.ts";
import { RepositoryHostMonitor } from "./repository-host-monitor.ts";

/**
 * How often grants are renewed. A kubelet forgets a grant after a minute or when it restarts, and restic retries a
 * request for about a minute.
 */
const renewalMs = 5_000;
/** Reading a key takes a second. Saving the store waits for this check, so a repository host must not stall it. */
const identifyMsMax = 5 * 60_000;

/** The storage returned a different repository than the one that earlier backups used. */
export class RepositoryMismatchError extends Error {
  override readonly name = "RepositoryMismatchError";

  constructor(name: RepositoryName, cause = "someone has replaced it") {
    super(`${describeRepository(name)} has a different key than in earlier backups, so ${cause}`);
  }
}

interface Identity {
  /** The password that opens the repository, in base64. */
  readonly password: string;
  readonly keyDigest: string;
}

interface OpenTarget {
  readonly target: BackupTarget;
  readonly userPassword: string;
  readonly credentials: Readonly<Record<string, string>>;
}

export class BackupRepositories implements Disposable {
  readonly generation: string;
  readonly target: BackupTarget;
  readonly #context: BackupContext;
  readonly #deadlines = new DisposableStack();
  readonly #userPassword: string;
  readonly #credentials: Readonly<Record<string, string>>;
  /** All Backups of this generation. They hold the pinned key digests. */
  readonly #backups: readonly Backup[];
  /** Repositories whose key matched the pinned digest, by `repositoryKeyOf`. */
  readonly #identities = new Map<string, Identity>();
  readonly #renewals: Cancel[] = [];
  /** Keyed by location. */
  readonly #monitors = new Map<string, RepositoryHostMonitor>();
  /** Keyed by repository, client node and access level. */
  readonly #grants = new Map<
    string,
    Promise<Pick<Repository, "url" | "credentials" | "isOnNode" | "repositoryHost">>
  >();

  /** Opens the repositories that hold the backup. Rejects if the target's Secret lacks their password. */
  static of(context: BackupContext, backup: Backup): Promise<BackupRepositories> {
    return BackupRepositories.open(context, backup.spec.target, passwordGenerationOf(backup));
  }

  /** Reports whether this repository of the backup's generation exists. */
  static async exists(context: BackupContext, backup: Backup, name: RepositoryName): Promise<boolean> {
    using repositories = await BackupRepositories.of(context, backup);
    return (await unless("NoRepository", repositories.listSnapshots(name))) !== undefined;
  }

  /** Opens the repositories of a generation, by default those for new backups. Rejects like `of`. */
  static async open(context: BackupContext, target: BackupTarget, generation?: string): Promise<BackupRepositories> {
    const { secretName: name } = target;
    const secret = await undefinedIfNotFound(
      context.client.get(resourceReferences.secrets, { namespace: backupSecretNamespace, name }),
    );
    const data = secret?.data ?? {};
    if (!data["password"])
      throw new Error(`the Secret ${backupSecretNamespace}/${name} does not exist, or has no key "password"`);
    const password = generation === undefined ? data["password"] : findPassword(data, generation);
    if (password === undefined) {
      throw new Error(
        `the backup has an earlier password; add it to the Secret ${backupSecretNamespace}/${name} as ${previousPasswordKey(generation!)}`,
      );
    }
    const decoded = storageCredentialsOf(data).map(([key, value]) => [
      key,
      new TextDecoder().decode(Uint8Array.fromBase64(value)),
    ]);
    const { items } = await context.client.list(backups, {});
    return new BackupRepositories(
      context,
      { target, userPassword: password, credentials: Object.fromEntries(decoded) },
      items,
    );
  }

  private constructor(
    context: BackupContext,
    { target, userPassword, credentials }: OpenTarget,
    all: readonly Backup[],
  ) {
    this.#context = context;
    this.target = target;
    this.#userPassword = userPassword;
    this.#credentials = credentials;
    this.generation = generationOfPassword(userPassword);
    this.#backups = all.filter((backup) => passwordGenerationOf(backup) === this.generation);
  }

  /** Rejects with RepositoryMismatchError if the repository's key does not match the pinned digest. */
  async onLeader(name: RepositoryName, access: RepositoryAccess): Promise<OpenRepository> {
    const { password } = await this.#identify(name);
    return this.#openHere(name, access, password, backupTimeoutOf(this.target, describeRepository(name)));
  }

  /** Returns what a kubelet needs to use a node's repository. Rejects like `onLeader`. */
  async forNode(name: RepositoryName, nodeName: string, access: "read" | "append"): Promise<Repository> {
    assert(name.name !== clusterRepository, "a kubelet never opens the cluster's repository");
    const { password } = await this.#identify(name);
    return { ...(await this.#reach(name, nodeName, access)), label: describeRepository(name), password };
  }

  /** Returns the monitor of the node that hosts the location. For any other storage, its signals never abort. */
  monitorOf(location: string): RepositoryHostMonitor {
    return this.#monitors.getOrInsertComputed(location, () => new RepositoryHostMonitor(this.#context.world.clock));
  }

  /** Lists the snapshots with a single run of restic where possible, and so does not check the pinned key digest. */
  async listSnapshots(name: RepositoryName): Promise<readonly ResticSnapshot[]> {
    const repository = await this.#openHere(name, "read", await this.passwordOf(name.name));
    return (await unless("WrongPassword", repository.snapshots())) ?? (await this.onLeader(name, "read")).snapshots();
  }

  /** Returns the password of the named repository, in base64. */
  passwordOf(repositoryName: string): Promise<string> {
    return this.#context.engine.passwordOf(this.#userPassword, repositoryName);
  }

  /**
   * Checks the repository before a backup writes to it, or creates it.
   *
   * @param onMissing rejects to prevent a new repository
   * @returns the digest of the master key, which the caller pins
   */
  async prepare(name: RepositoryName, onMissing: () => Promise<void>): Promise<string> {
    const password = await this.passwordOf(name.name);
    const open = () => this.#openHere(name, "full", password);
    const history = repositoryHistoryOf(name, this.#backups);
    let identity = await unless("NoRepository", this.#identify(name));
    if (identity === undefined) {
      await onMissing();
      await (await open()).init();
      identity = { password, keyDigest: await (await open()).keyDigest() };
    }
    if (identity.password !== password)
      await (await this.#openHere(name, "full", identity.password)).addPassword(password);
    const { keyDigest } = identity;
    this.#identities.set(repositoryKeyOf(name), { password, keyDigest });

    // Add the user's password, so that plain restic can open the cluster repository, which holds all other passwords.
    if (name.name === clusterRepository && keyDigest !== history.keyDigest) {
      const byUser = await this.#openHere(name, "read", this.#userPassword);
      if (!(await unless("WrongPassword", byUser.keyDigest()))) await (await open()).addPassword(this.#userPassword);
    }
    return keyDigest;
  }

  [Symbol.dispose](): void {
    for (const cancel of this.#renewals) cancel();
    this.#deadlines.dispose();
  }

  async #identify(name: RepositoryName): Promise<Identity> {
    const known = this.#identities.get(repositoryKeyOf(name));
    if (known !== undefined) return known;
    const { snapshotIds, keyDigest: pin } = repositoryHistoryOf(name, this.#backups);
    const passwords = [await this.passwordOf(name.name)];
    // The snapshots of the finished backups then prove the repository.
    const mayLackOwn = name.name === clusterRepository && pin === undefined && snapshotIds.length > 0;
    if (mayLackOwn && this.#backups.some((each) => this.#context.engine.conversion?.hasOnlyUserPassword(each)))
      passwords.push(this.#userPassword);
    for (const password of passwords) {
      const repository = await this.#openHere(name, "read", password);
      const keyDigest = await unless("WrongPassword", repository.keyDigest());
      if (keyDigest === undefined) continue;
      const isGenuine = pin === undefined ? await holdsAny(repository, snapshotIds) : keyDigest === pin;
      if (!isGenuine) throw new RepositoryMismatchError(name);
      this.#identities.set(repositoryKeyOf(name), { password, keyDigest });
      return { password, keyDigest };
    }
    if (snapshotIds.length > 0)
      throw new RepositoryMismatchError(name, "someone has replaced it, or a file in its keys directory is damaged");
    throw resticErrorOf(describeRepository(name), "wrong password or no key found");
  }

  async #openHere(
    name: RepositoryName,
    access: RepositoryAccess,
    password: string,
    limit: Timeout = {
      ms: identifyMsMax,
      message: `${describeRepository(name)} did not respond within ${identifyMsMax / 1000} s`,
    },
  ): Promise<OpenRepository> {
    const context = withSignals(this.#context, this.monitorOf(name.location).lost);
    const { engine, signal } = this.#deadlines.use(withDeadline(context, limit));
    return engine.restic.open(
      { ...(await this.#reach(name, engine.nodeName, access)), label: describeRepository(name), password },
      signal,
    );
  }

  async #reach({ location, name: owner }: RepositoryName, user: string, access: RepositoryAccess) {
    const name = repositoryDirectory(owner, this.generation);
    const repositoryHost = repositoryHostOf(location);
    if (repositoryHost === undefined) return { url: repositoryUrl(location, name), credentials: this.#credentials };
    const { nodeName, directory } = repositoryHost;
    if (nodeName === user && directory !== undefined) return { url: repositoryUrl(directory, name), credentials: {} };
    const monitor = this.monitorOf(location);
    monitor.lost.throwIfAborted();
    const key = `${repositoryKeyOf({ location, name })} ${user} ${access}`;
    const grant = this.#grants.getOrInsertComputed(key, () =>
      this.#grant(nodeName, { directory, name, access }, monitor),
    );
    try {
      return await grant;
    } catch (error) {
      // Do not cache the failure, so that the next use retries.
      if (this.#grants.get(key) === grant) this.#grants.delete(key);
      throw error;
    }
  }

  async #grant(nodeName: string, wanted: Omit<RepositoryGrant, "token">, monitor: RepositoryHostMonitor) {
    const { world, client, signal } = this.#context;
    const node = await undefinedIfNotFound(client.get(resourceReferences.nodes, { name: nodeName }));
    if (!isNodeReady(node))
      throw new NodeUnreachableError(`the node ${nodeName}, which hosts the repository ${wanted.name}, is not ready`);
    const kubelet = kubeletEndpointOf(node, { defaultPort: kubeletPortDefault });
    if (kubelet === undefined) throw new NodeUnreachableError(`the node ${nodeName} has no address yet`);
    const { address, port } = kubelet;
    const token = world.random.bytes(24).toHex();
    const send = async (): Promise<void> => {
      const grant: RepositoryGrant = { token, ...wanted };
      await callKubelet(this.#context, nodeName, repositoryHostRoutes.grant, grant).catch(
        asUnreachable(signal, nodeName),
      );
      monitor.recordSuccess();
    };
    await send();
    const renew = async (): Promise<void> => {
      try {
        await client.get(resourceReferences.nodes, { name: nodeName });
        await send();
      } catch (error) {
        world.log.debug("failed to renew a repository grant", { nodeName, error });
        if (isReason(error, "NotFound")) monitor.recordRemoval(nodeName);
        else monitor.recordFailure(errorMessage(error));
      }
    };
    if (!signal.aborted) this.#renewals.push(repeat(world.clock, renewalMs, renew));
    return {
      url: `rest:https://${joinHostPort(address, port)}/backups/repository/`,
      credentials: { RESTIC_REST_USERNAME: "kubun", RESTIC_REST_PASSWORD: token },
      isOnNode: true,
      repositoryHost: {
        nodeName,
        address,
        port,
        isBehindNat: serverNetworkPathsOf(node).some(({ observedAddress }) => observedAddress !== address),
      },
    };
  }
}

export const describeRepository = ({ location, name }: RepositoryName): string =>
  `the repository ${name} in ${location}`;

export const hasResticReason = (error: unknown, ...reasons: readonly ResticError["reason"][]): boolean =>
  error instanceof ResticError && reasons.includes(error.reason);

/** Returns undefined if restic fails for this reason. */
async function unless<T>(reason: ResticError["reason"], work: Promise<T>): Promise<T | undefined> {
  try {
    return await work;
  } catch (error) {
    if (hasResticReason(error, reason)) return undefined;
    throw error;
  }
}

/** Returns true if the master key decrypts one of the snapshots, or if none are expected. */
async function holdsAny(repository: OpenRepository, snapshotIds: readonly string[]): Promise<boolean> {
  if (snapshotIds.length === 0) return true;
  return (await repository.snapshots()).some(({ id }) => snapshotIds.some((prefix) => id.startsWith(prefix)));
}

/** Reports whether the repository was on a node that has left the cluster. */
export async function isHostRemoved({ client }: BackupContext, { location }: RepositoryName): Promise<boolean> {
  const name = repositoryHostOf(location)?.nodeName;
  return name !== undefined && !(await undefinedIfNotFound(client.get(resourceReferences.nodes, { name })));
}

/** A kubelet is unreachable. The request may succeed on retry. */
export class NodeUnreachableError extends Error {
  override readonly name = "NodeUnreachableError";
}

/** Runs one of `backupJobRoutes` and returns its result. Rejects with ResticError, NodeUnreachableError or SchemaError. */
export async function runKubeletJob<Job extends object, Result>(
  context: BackupContext,
  call: KubeletCall<Job, Result>,
  onProgress: (text: string) => void = () => undefined,
) {
  const { nodeName, route } = call;
  const what = `the report from the node ${nodeName}`;
  const outcome = await streamFromKubelet(context, call, async (response, restartTimeout) => {
    for await (const line of linesOf(response.body!, kubeletResponseBytesMax)) {
      restartTimeout();
      const report = decodeJson(backupJobReportSchema, line, what);
      if ("result" in report || "error" in report) return report;
      onProgress(report.progress);
    }
    return undefined;
  }).catch(asUnreachable(context.signal, nodeName));

  if (outcome === undefined) throw new NodeUnreachableError(`the node ${nodeName} closed the connection`);
  if ("result" in outcome) return validate(route.output, outcome.result, what);
  throw new ResticError(outcome.isDamaged ? "Damaged" : outcome.reason, `on ${nodeName}, ${outcome.error}`);
}

/** Lists the files in a repository that a node hosts. Rejects if the response is malformed. */
export function listHostedRepository(
  context: BackupContext,
  nodeName: string,
  query: RepositoryQuery,
): Promise<RepositoryListing> {
  const listing = callKubelet(context, nodeName, repositoryHostRoutes.list, query);
  return listing.catch(asUnreachable(context.signal, nodeName));
}

/** Returns a rejection handler that marks a call as worth retrying, unless it was canceled or its response is malformed. */
const asUnreachable = (signal: AbortSignal, nodeName: string) => (error: unknown) => {
  signal.throwIfAborted();
  if (error instanceof SchemaError) throw error;
  throw new NodeUnreachableError(`the node ${nodeName} is not responding: ${errorMessage(error)}`, { cause: error });
};
