/**
 * The repositories that this node hosts for other nodes. Each is served only while the leader keeps renewing a grant.
 */
import type { Clock } from "#lib/base/index.ts";
import type { KeepDamagedFilesJob, RepositoryGrant, RepositoryListing } from "../api/backups.ts";
import type { KeepDamagedFiles, ListRepository, ServedRepository } from "../restic/index.ts";

export interface HostedRepositoriesOptions {
  readonly clock: Pick<Clock, "monotonicMs">;
  readonly list: ListRepository;
  readonly keepDamaged: KeepDamagedFiles;
  /** Default parent directory of the repositories. A grant may specify another. */
  readonly directory: string;
}

type RepositoryLocation = Pick<RepositoryGrant, "directory" | "name">;

const grantMs = 60_000;
const tokenLengthMin = 32;

export class HostedRepositories {
  readonly #options: HostedRepositoriesOptions;
  /** Keyed by token. */
  readonly #grants = new Map<string, { readonly repository: ServedRepository; readonly untilMs: number }>();
  /** In-flight listings by directory, so that a hung disk blocks only one thread per repository. */
  readonly #listings = new Map<string, Promise<RepositoryListing>>();

  constructor(options: HostedRepositoriesOptions) {
    this.#options = options;
  }

  /** Throws if the name could escape the directory, or if the token is short enough to guess. */
  grant({ token, access, ...location }: RepositoryGrant): void {
    const directory = this.#pathOf(location);
    if (token.length < tokenLengthMin) throw new Error("invalid repository grant");
    const nowMs = this.#options.clock.monotonicMs();
    for (const [key, { untilMs }] of this.#grants) if (untilMs < nowMs) this.#grants.delete(key);
    const repository = { directory, access };
    this.#grants.set(token, { repository, untilMs: nowMs + grantMs });
  }

  find(token: string): ServedRepository | undefined {
    const grant = this.#grants.get(token);
    return grant !== undefined && this.#options.clock.monotonicMs() <= grant.untilMs ? grant.repository : undefined;
  }

  list(location: RepositoryLocation): Promise<RepositoryListing> {
    const path = this.#pathOf(location);
    const list = () => this.#options.list(path).finally(() => this.#listings.delete(path));
    return this.#listings.getOrInsertComputed(path, list);
  }

  keepDamaged({ files, action, ...location }: KeepDamagedFilesJob): Promise<void> {
    return this.#options.keepDamaged(this.#pathOf(location), files, action);
  }

  #pathOf({ directory = this.#options.directory, name }: RepositoryLocation): string {
    if (/^[a-z0-9_][a-z0-9.-]*$/.test(name) && directory.startsWith("/")) return `${directory}/${name}`;
    throw new Error("invalid repository name or directory");
  }
}
