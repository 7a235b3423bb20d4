/** Keeps the Korean texts consistent with each other, and the Korean pages with their English originals. */
import { expect, test } from "bun:test";
import { readFileSync } from "node:fs";
import { parseCodeBlocks } from "#scripts/docs/blocks.ts";
import { hasCommands, shellCommandsOf } from "./pages.ts";

const filesOf = (...globs: string[]) => globs.flatMap((glob) => [...new Bun.Glob(glob).scanSync()]);
const translations = filesOf("*.ko.md", "{bench,cmd,docs,examples,scripts,src,test}/**/*.ko.md");
const sources = filesOf("src/**/ko.ts", "src/playground/texts.ts", "src/playground/lessons/pages/*.ts");

const findAll = (pattern: RegExp) =>
  [...sources, ...translations].flatMap((file) =>
    (readFileSync(file, "utf8").match(pattern) ?? []).map((match) => `${file}: ${match}`),
  );

test("no particle is a placeholder such as 이(가)", () => {
  expect(findAll(/\((이|가|을|를|은|는|와|과|으|로|으로)\)|이\/가|을\/를|은\/는/g)).toEqual([]);
});

test("no particle depends on the last sound of an inserted value", () => {
  expect(findAll(/\{\w+\}"?(이|가|을|를|은|는|와|과|로|으로)(?![가-힣])/g)).toEqual([]);
});

// Kubernetes terms are spelled as on kubernetes.io/ko.
test.each([
  ["오브젝트", /객체/g],
  ["컴포넌트", /구성 ?요소/g],
  ["조인", /참여|합류/g],
  ["레이블", /라벨/g],
  ["셀렉터", /선택자/g],
  ["어노테이션", /애너테이션|애노테이션/g],
  ["디렉터리", /디렉토리/g],
  ["컨트롤 플레인", /제어 평면|컨트롤플레인/g],
])("%s has no synonyms", (_, synonyms) => {
  expect(findAll(synonyms)).toEqual([]);
});

/** Returns the commands and files that a reader sees, without their comments, which may be translated. */
function codeOf(file: string): readonly string[] {
  return parseCodeBlocks(file, readFileSync(file, "utf8"))
    .filter(({ language }) => language !== "setup" && language !== "text")
    .flatMap((block) =>
      hasCommands(block) ? shellCommandsOf({ ...block, marks: new Map() }).map(({ command }) => command) : block.text,
    )
    .map((code) => code.replace(/(^| +)# .*/gm, ""));
}

test("every Korean page has the commands and files of its English original", () => {
  expect(translations).toContain("docs/getting-started/quickstart.ko.md");
  for (const file of translations) expect(codeOf(file), file).toEqual(codeOf(file.replace(".ko.md", ".md")));
});
