import { expect, test } from "bun:test";
import { releaseNotes } from "./notes.ts";

const changelog =
  "# Changelog\n\n## Unreleased\n\n- next\n\n## 0.2.0 (2027-01-05)\n\n### Added\n\n- [a](docs/a.md), [b](https://b.example)\n\n## 0.2\n\n- old\n";
const notesOf = (version: string, repository?: string, text = changelog) =>
  releaseNotes(text, { version, publicKey: "KEY", repository });

test("the release notes are the version's section, with links that work outside the repository", () => {
  expect(notesOf("0.2.0", "https://r.example")).toStartWith(
    "# kubun 0.2.0\n\n### Added\n\n- [a](https://r.example/blob/v0.2.0/docs/a.md), [b](https://b.example)\n\n### Verifying",
  );
  expect(notesOf("0.2.0")).toContain("- a, [b]");
});

test("a version without a section uses the unreleased changes, which must not be empty", () => {
  expect(notesOf("0.3.0")).toContain("\n- next\n");
  expect(() => notesOf("0.3.0", undefined, changelog.replace("- next", ""))).toThrow("has no changes");
});
