/** The repositories that this node keeps for others. It serves one only while the leader renews a grant for it. */
import type { RepositoryGrant } from "#api/index.ts";
import type { Clock } from "#lib/base/index.ts";
import type { ServedRepository } from "#lib/restic/index.ts";

export interface KeptRepositoriesOptions {
  readonly clock: Pick<Clock, "monotonicMs">;
  /** Repositories lie here, unless their grant names another folder. */
  readonly folder: string;
  /** `directory` is the kubelet's directory. */
  readonly directory: string;
}

const grantMs = 60_000;
const tokenLengthMin = 32;

export class KeptRepositories {
  readonly #options: KeptRepositoriesOptions;
  /** The key is the token. */
  readonly #grants = new Map<string, { readonly repository: ServedRepository; readonly untilMs: number }>();

  constructor(options: KeptRepositoriesOptions) {
    this.#options = options;
  }

  /** Throws if the name could lead out of the folder, or if the token could be guessed. */
  grant({ token, folder = this.#options.folder, name, access }: RepositoryGrant): void {
    if (!/^[a-z0-9_][a-z0-9.-]*$/.test(name) || !folder.startsWith("/") || token.length < tokenLengthMin) {
      throw new Error("the grant of a repository is invalid");
    }
    const nowMs = this.#options.clock.monotonicMs();
    for (const [key, { untilMs }] of this.#grants) if (untilMs < nowMs) this.#grants.delete(key);
    const repository = { folder: `${folder}/${name}`, access, guardedFolder: this.#options.directory };
    this.#grants.set(token, { repository, untilMs: nowMs + grantMs });
  }

  find(token: string): ServedRepository | undefined {
    const grant = this.#grants.get(token);
    return grant !== undefined && this.#options.clock.monotonicMs() <= grant.untilMs ? grant.repository : undefined;
  }
}
