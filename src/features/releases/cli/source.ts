import { hostname } from "node:os";
import { runProgram } from "#lib/base/io.ts";
import type { ReleaseSource } from "../api/index.ts";

/** Describes the checkout in `directory`. Without Git or a repository, there is no commit. */
export async function readReleaseSource(directory: string): Promise<ReleaseSource> {
  const git = (...args: string[]) =>
    runProgram(["git", "-C", directory, "-c", "core.fsmonitor=false", ...args], { timeoutMs: 5000 }).then(
      ({ stdout }) => stdout.trim(),
      () => undefined,
    );
  const [commit, changed, remote, prefix = "", subject] = await Promise.all([
    git("rev-parse", "HEAD"),
    // Under sudo, refreshing the index would make root its owner.
    git("--no-optional-locks", "status", "--porcelain", "--untracked-files=no"),
    git("remote", "get-url", "origin"),
    git("rev-parse", "--show-prefix"),
    git("log", "-1", "--no-show-signature", "--format=%s"),
  ]);
  return {
    commit: commit && changed ? `${commit}-dirty` : commit,
    subject: subject?.slice(0, 200),
    source: remote ? `${repositoryNameOf(remote)}/${prefix}`.replace(/\/$/, "") : `${hostname()}:${directory}`,
  };
}

/** Returns `HOST/PATH` for the HTTPS and SSH URLs of a repository, without the credentials that CI puts into them. */
export const repositoryNameOf = (remote: string): string =>
  remote
    .replace(/^[\w+]+:\/\//, "")
    .replace(/^.*@/, "")
    .replace(/:(\d+\/)?/, "/")
    .replace(/(\.git)?\/?(\?.*)?$/, "");
