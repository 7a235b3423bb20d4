import { expect, test } from "bun:test";
import * as fc from "fast-check";
import { join } from "node:path";
import { testDirectory } from "#test/support/test-directory.ts";
import { HistoryArchive } from "./archive.ts";
import { rewriteArchive } from "./rewrite.ts";

const forever = { ageMsMax: Number.MAX_SAFE_INTEGER, bytesMax: Number.MAX_SAFE_INTEGER };
const shared = "a text that all versions share, so that each one is stored as a difference. ".repeat(3);

/** One version per revision, or null for a deletion. */
const story = fc.array(fc.option(fc.constantFrom("old", "old one", "other"), { freq: 10 }), { maxLength: 80 });

test("each version changes as it would by itself, whichever of its neighbors change", async () => {
  await fc.assert(
    fc.property(story, (texts) => {
      const path = join(testDirectory(), "history.db");
      const written = new HistoryArchive(path, "cluster", forever);
      for (const [index, text] of ["old", ...texts].entries()) {
        const value = text === null ? undefined : Buffer.from(text + shared);
        written.append([{ key: "/a", revision: index + 1, value }], [{ revision: index + 1, timeMs: index }]);
      }
      written.close();

      rewriteArchive(path, (_key, value) =>
        Buffer.from(value).includes("old")
          ? Buffer.from(Buffer.from(value).toString().replace("old", "renamed"))
          : value,
      );
      const read = new HistoryArchive(path, "cluster", forever);
      const versions = read
        .versions({ key: "/a", limit: 100 })
        .map(({ value }) => value && Buffer.from(value).toString());
      read.close();
      const expected = ["old", ...texts].map((text) =>
        text === null ? undefined : text.replace("old", "renamed") + shared,
      );
      expect(versions.toReversed()).toEqual(expected);
    }),
    { numRuns: 20 },
  );
});
