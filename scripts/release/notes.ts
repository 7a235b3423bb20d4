/** The notes of a release, from CHANGELOG.md. Pure. */
import type { ReleasePlan } from "./plan.ts";

/** Takes the section of the version, or else that of the unreleased changes. Throws if neither has any text. */
export function releaseNotes(
  changelog: string,
  plan: Pick<ReleasePlan, "version" | "publicKey" | "repository">,
): string {
  const { version, publicKey, repository } = plan;
  const sections = changelog.split(/^## /m).slice(1);
  const textOf = (title: string) =>
    sections
      .find((each) => each.split(/\s/, 1)[0] === title)
      ?.replace(/^.*/, "")
      .trim();
  const changes = textOf(version) || textOf("Unreleased");
  if (!changes) throw new Error(`CHANGELOG.md has no changes under "## ${version}" or "## Unreleased"`);
  // The notes are read outside of the repository, where its paths lead nowhere.
  const linked = changes.replaceAll(/\[([^\]]*)]\((?!https?:)([^)]*)\)/g, (_, text: string, path: string) =>
    repository ? `[${text}](${repository}/blob/v${version}/${path})` : text,
  );
  return `# kubun ${version}\n\n${linked}\n\n### Verifying\n\n\`SHA256SUMS\` is signed by the Ed25519 key \`${publicKey}\`. \`install.sh\` and \`agent upgrade\` check that.\n`;
}
