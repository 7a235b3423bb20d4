import { Button, Icon, language, Notice } from "#dashboard/browser/index.ts";
import { parseMarkdownBlocks, lessons, parseMarkdownSpans } from "../../lessons/index.ts";
import type { LessonSession } from "../lesson-session.ts";
import { localizedTexts } from "../words.ts";

interface Runs {
  readonly onRun: (line: string) => void;
}

export function LessonView({ visit, onRun }: Runs & { readonly visit: LessonSession }) {
  const t = localizedTexts();
  const { lesson, workspace } = visit;
  const { title, text, goals, hint } = lesson;
  const index = lessons.indexOf(lesson);
  const previous = lessons[index - 1];
  const next = lessons[index + 1];
  const metCount = visit.metCount.value;
  const isSolved = metCount === goals.length;
  return (
    <section class="lesson" aria-label={t.lesson}>
      <div class="reading" tabIndex={0}>
        <h2>{title[language.value]}</h2>
        {workspace.isFromLink && <Notice tone="busy">{t.sharedNote}</Notice>}
        <Prose text={text[language.value]} onRun={onRun} />
      </div>
      <div class="task">
        {goals.length > 0 && (
          <>
            <h3>{t.task}</h3>
            <ol>
              {goals.map((goal, at) => (
                <li class={at < metCount ? "met" : at === metCount ? "current" : ""}>
                  <span class="mark" aria-hidden="true">
                    {at < metCount ? <Icon name="check" /> : at + 1}
                  </span>
                  <span>
                    <Inline text={goal[language.value]} />
                    <span class="hidden"> ({at < metCount ? t.met : t.open})</span>
                  </span>
                </li>
              ))}
            </ol>
          </>
        )}
        {hint && !isSolved && (
          <details>
            <summary>{t.hint}</summary>
            <Prose text={hint[language.value]} onRun={onRun} />
          </details>
        )}
        <div class="actions">
          {previous && <Button href={`#${previous.id}`}>{t.previous}</Button>}
          <p role="status" class="solved">
            {goals.length > 0 &&
              (isSolved ? t.solved : <span class="hidden">{`${t.task}: ${metCount}/${goals.length}`}</span>)}
          </p>
          {next && (
            <Button look={isSolved ? "primary" : undefined} href={`#${next.id}`}>
              {t.next}
            </Button>
          )}
        </div>
      </div>
    </section>
  );
}

function Prose({ text, onRun }: Runs & { readonly text: string }) {
  return (
    <div class="prose">
      {parseMarkdownBlocks(text).map((block) =>
        block.type === "paragraph" ? (
          <p>
            <Inline text={block.text} />
          </p>
        ) : (
          <ul class={block.type}>
            {block.lines.map((line) => (
              <li>
                {block.type === "list" ? (
                  <Inline text={line} />
                ) : (
                  <button type="button" lang="en" title={localizedTexts().runCommand} onClick={() => onRun(line)}>
                    <Icon name="resume" />
                    {line}
                  </button>
                )}
              </li>
            ))}
          </ul>
        ),
      )}
    </div>
  );
}

function Inline({ text }: { readonly text: string }) {
  const shown = parseMarkdownSpans(text).map((span) =>
    span.type === "code" ? <code>{span.text}</code> : span.type === "term" ? <strong>{span.text}</strong> : span.text,
  );
  return <>{shown}</>;
}
