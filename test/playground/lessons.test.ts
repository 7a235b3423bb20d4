import { describe, expect, test } from "bun:test";
import { parseMarkdownBlocks, lessons, parseMarkdownSpans, type LocalizedText } from "#playground/lessons/index.ts";
import { HeadlessLearner } from "./headless.ts";
import { solutions } from "./solutions.ts";

const withTask = lessons.filter(({ goals }) => goals.length > 0);

test.each(withTask.map((lesson) => [lesson.id, lesson] as const))(
  "the lesson %s rejects a wrong solution, and accepts the right one",
  async (id, { goals }) => {
    await using learner = await HeadlessLearner.open({ lesson: id });
    await learner.stayAt(0);
    await solutions[id]!(learner);
    await learner.reach(goals.length);
  },
);

describe("lesson text", () => {
  const commandsOf = (text: string) =>
    parseMarkdownBlocks(text).flatMap((block) => (block.type === "commands" ? block.lines : []));
  const codeOf = (text: string) => parseMarkdownSpans(text).flatMap((span) => (span.type === "code" ? span.text : []));
  const texts = lessons.flatMap(({ title, text, hint, goals }): LocalizedText[] => [
    title,
    text,
    ...goals,
    ...(hint ? [hint] : []),
  ]);

  test("each task has a hint", () => {
    expect(withTask.filter(({ hint }) => hint === undefined)).toEqual([]);
  });

  test("both languages have the same commands and the same code", () => {
    // The DNS lesson translates its placeholders.
    const partsOf = (text: string) => [
      commandsOf(text),
      new Set(codeOf(text).filter((code) => !/^(SERVICE|서비스)/.test(code))),
    ];
    for (const { en, ko } of texts) expect(partsOf(ko)).toEqual(partsOf(en));
  });
});
