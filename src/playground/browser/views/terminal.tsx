/**
 * The terminal is a log plus an input field rather than a character grid, so it works with screen readers, phones and
 * IMEs.
 */
import { useLayoutEffect, useRef } from "preact/hooks";
import { Button, Notice } from "#dashboard/browser/index.ts";
import type { LessonSession } from "../lesson-session.ts";
import { localizedTexts } from "../words.ts";

/** Tables scroll sideways to keep their columns. All other output wraps. */
const tableHeader = /^[A-Z][A-Z -]*? {2}[A-Z]{2}/m;

export function TerminalView({ visit }: { readonly visit: LessonSession }) {
  const t = localizedTexts();
  const transcript = visit.transcript.value;
  const log = useRef<HTMLDivElement>(null);
  const field = useRef<HTMLInputElement>(null);
  /** How far the arrow keys have moved back in the command history. */
  const depth = useRef(0);
  /** The line that was being typed before that. */
  const draft = useRef("");
  useLayoutEffect(() => log.current!.scrollTo(0, log.current!.scrollHeight), [transcript]);
  const interrupt = () => visit.act({ type: "interrupt" });
  const submit = (event: Event) => {
    event.preventDefault();
    const line = field.current!.value.trim();
    field.current!.value = "";
    depth.current = 0;
    if (line === "clear") visit.transcript.value = [];
    else if (line !== "") void visit.run(line);
  };
  const recall = (steps: number): void => {
    const commands = transcript.filter(({ type }) => type === "typed");
    if (depth.current === 0) draft.current = field.current!.value;
    depth.current = Math.min(Math.max(depth.current + steps, 0), commands.length);
    field.current!.value = commands[commands.length - depth.current]?.text ?? draft.current;
  };
  const onKeyDown = (event: KeyboardEvent) => {
    // An input method uses the arrow keys to choose a character.
    if (event.isComposing) return;
    const input = field.current!;
    if (event.key === "c" && event.ctrlKey && input.selectionStart === input.selectionEnd) void interrupt();
    if (event.key !== "ArrowUp" && event.key !== "ArrowDown") return;
    event.preventDefault();
    recall(event.key === "ArrowUp" ? 1 : -1);
  };
  return (
    <section class="console" aria-label={t.terminal} data-busy={visit.isBusy.value}>
      <div ref={log} role="log" lang="en" tabIndex={0}>
        {transcript.map(({ type, text }) => (
          <pre class={type} data-table={tableHeader.test(text)}>
            {text}
          </pre>
        ))}
      </div>
      {visit.isBusy.value && visit.steps.value?.current && <Notice tone="busy">{t.paused}</Notice>}
      <form onSubmit={submit}>
        <span aria-hidden="true">$</span>
        <input
          ref={field}
          aria-label={t.command}
          placeholder={t.prompt}
          autocapitalize="off"
          autocomplete="off"
          spellcheck={false}
          enterkeyhint="send"
          onKeyDown={onKeyDown}
        />
        <span class="touch-only" data-repeatable>
          <Button icon="up" label={t.previousCommand} onClick={() => recall(1)} />
        </span>
        {visit.isBusy.value && <Button onClick={interrupt}>{t.stop}</Button>}
      </form>
    </section>
  );
}
