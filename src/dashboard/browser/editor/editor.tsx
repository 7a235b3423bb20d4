/** CodeMirror, as a manifest editor and a diff view. Its colors are in styles/editor.css. */
import { acceptCompletion } from "@codemirror/autocomplete";
import { defaultKeymap, history, historyKeymap } from "@codemirror/commands";
import { yaml } from "@codemirror/lang-yaml";
import { foldGutter, syntaxHighlighting } from "@codemirror/language";
import { lintGutter, lintKeymap } from "@codemirror/lint";
import { unifiedMergeView } from "@codemirror/merge";
import { searchKeymap } from "@codemirror/search";
import { EditorState, type Extension } from "@codemirror/state";
import { EditorView, highlightActiveLine, keymap, lineNumbers } from "@codemirror/view";
import { classHighlighter } from "@lezer/highlight";
import { useLayoutEffect, useRef } from "preact/hooks";
import { t } from "../state/preferences.ts";
import { schemaEditorExtensions } from "./assistance.ts";

interface EditorProps {
  readonly text: string;
  /** If absent, the editor is read-only. */
  readonly onChange?: ((text: string) => void) | undefined;
  /** Called on Ctrl+Enter and Ctrl+S. */
  readonly onSubmit: () => void;
  /** Language name for non-YAML text, which gets no highlighting or completion. */
  readonly plainName?: string | undefined;
}

export function Editor(props: EditorProps) {
  const latest = useRef(props);
  latest.current = props;
  const { plainName } = props;
  const isWritable = props.onChange !== undefined;
  const { holder, view } = useView(props.text, plainName ?? "YAML", [isWritable, plainName], () => {
    const submit = () => {
      latest.current.onSubmit();
      return true;
    };
    const own = [
      { key: "Mod-Enter", run: submit },
      { key: "Mod-s", run: submit },
      { key: "Tab", run: acceptCompletion },
    ];
    return [
      foldGutter(),
      highlightActiveLine(),
      history(),
      EditorState.readOnly.of(!isWritable),
      // Tab does not indent, so that keyboard users can leave the editor. Ctrl+] indents.
      keymap.of([...own, ...defaultKeymap, ...historyKeymap, ...searchKeymap, ...lintKeymap]),
      plainName ? [] : yaml(),
      isWritable && !plainName ? [schemaEditorExtensions(), lintGutter()] : [],
      EditorView.updateListener.of(({ docChanged, state }) => {
        if (docChanged && state.doc.toString() !== latest.current.text) latest.current.onChange?.(state.doc.toString());
      }),
    ];
  });
  useLayoutEffect(() => {
    const present = view.current!.state.doc.toString();
    if (present !== props.text) view.current!.dispatch({ changes: smallestChange(present, props.text) });
  }, [props.text]);
  return <div class="editor" ref={holder} />;
}

/** Returns a minimal edit, which preserves the cursor and scroll position. */
function smallestChange(before: string, after: string) {
  let start = 0;
  let end = 0;
  const shorter = Math.min(before.length, after.length);
  while (start < shorter && before[start] === after[start]) start += 1;
  while (end < shorter - start && before.at(-1 - end) === after.at(-1 - end)) end += 1;
  return { from: start, to: before.length - end, insert: after.slice(start, after.length - end) };
}

export function DiffView({ before, after }: { readonly before: string; readonly after: string }) {
  const { holder } = useView(after, t.differences, [before, after], () => [
    yaml(),
    EditorState.readOnly.of(true),
    EditorState.phrases.of({ "$ unchanged lines": t.unchangedLines }),
    unifiedMergeView({
      original: before,
      mergeControls: false,
      collapseUnchanged: before === after ? undefined : { margin: 4 },
    }),
  ]);
  return <div class="editor" ref={holder} />;
}

/** Recreates the view when `inputs` change. */
function useView(doc: string, label: string, inputs: readonly unknown[], extensions: () => Extension) {
  const holder = useRef<HTMLDivElement>(null);
  const view = useRef<EditorView | undefined>(undefined);
  useLayoutEffect(() => {
    const shared = [
      lineNumbers(),
      EditorView.lineWrapping,
      syntaxHighlighting(classHighlighter),
      EditorView.contentAttributes.of({ "aria-label": label, tabindex: "0" }),
    ];
    view.current = new EditorView({ doc, parent: holder.current!, extensions: [shared, extensions()] });
    return () => view.current!.destroy();
  }, inputs);
  return { holder, view };
}
