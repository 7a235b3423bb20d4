import { useState } from "preact/hooks";
import { Button, EmptyState, lazy, loadEditor, saveFile, showToast } from "#dashboard/browser/index.ts";
import { isFileName, playgroundLimits } from "../../scenario.ts";
import type { LessonSession } from "../lesson-session.ts";
import { localizedTexts } from "../words.ts";

const Editor = lazy(loadEditor);
const modifierKey = /Mac|iP/.test(navigator.platform) ? "⌘" : "Ctrl";

export function EditorView({
  visit,
  onRun,
}: {
  readonly visit: LessonSession;
  readonly onRun: (line: string) => void;
}) {
  const t = localizedTexts();
  const files = visit.files.value;
  const names = Object.keys(files);
  const [chosen, setChosen] = useState(names[0]);
  const name = names.find((each) => each === chosen) ?? names[0];
  const isScript = name?.endsWith(".js");
  const scriptName = visit.scriptName.value;
  const submit = () => onRun(isScript ? `node ${name}` : `kubectl apply -f ${name}`);
  const addFile = () => {
    const free = Array.from({ length: playgroundLimits.files }, (_, at) => `new-${at + 1}.yaml`).find(
      (each) => !names.includes(each),
    )!;
    visit.editFiles({ [free]: "" });
    setChosen(free);
  };
  const rename = (from: string): void => {
    const to = prompt(t.newName(from), from)?.trim() ?? from;
    if (to === from) return;
    if (!isFileName(to)) return showToast(t.badName, "bad");
    if (names.includes(to)) return showToast(t.nameTaken(to), "bad");
    visit.editFiles({ [from]: null, [to]: files[from]! });
    setChosen(to);
  };
  const remove = (file: string): void => {
    if (confirm(t.deleteQuestion(file))) visit.editFiles({ [file]: null });
  };
  return (
    <section class={name ? "files" : "files none"} aria-label={t.editor}>
      <div class="actions">
        <div class="file-names" role="group" aria-label={t.files}>
          {names.map((each) => (
            <button type="button" aria-pressed={each === name} onClick={() => setChosen(each)}>
              {each}
            </button>
          ))}
        </div>
        <div class="actions">
          {names.length < playgroundLimits.files && (
            <Button look="quiet" icon="create" label={t.newFile} onClick={addFile} />
          )}
          {name && (
            <>
              <Button look="quiet" icon="yaml" label={t.renameFile} onClick={() => rename(name)} />
              <Button look="quiet" icon="delete" label={t.deleteFile} onClick={() => remove(name)} />
              <Button look="quiet" icon="download" label={t.download} onClick={() => saveFile(name, [files[name]!])} />
            </>
          )}
          {scriptName && (
            <Button icon="close" label={t.running(scriptName)} onClick={() => visit.act({ type: "stopScript" })} />
          )}
          {name && (
            <Button look="primary" icon="resume" onClick={submit}>
              {isScript ? t.run : t.apply}
            </Button>
          )}
        </div>
      </div>
      {name ? (
        <Editor
          key={name}
          text={files[name]!}
          plainName={isScript ? "JavaScript" : undefined}
          onChange={(text) => visit.editFiles({ [name]: text })}
          onSubmit={submit}
        />
      ) : (
        <EmptyState>{t.noFiles}</EmptyState>
      )}
      {name && <p class="muted key-hint">{t.indentHint(modifierKey)}</p>}
    </section>
  );
}
