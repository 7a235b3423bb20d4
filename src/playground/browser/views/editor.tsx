import { useState } from "preact/hooks";
import { Button, EmptyState, lazy, loadEditor, saveFile } from "#dashboard/browser/index.ts";
import { playgroundLimits } from "../../scenario.ts";
import type { LessonSession } from "../lesson-session.ts";
import { localizedTexts } from "../words.ts";

const Editor = lazy(loadEditor);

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
  const name = chosen ?? names[0];
  const isScript = name?.endsWith(".js");
  const scriptName = visit.scriptName.value;
  const submit = () => onRun(isScript ? `node ${name}` : `kubectl apply -f ${name}`);
  const addFile = () => {
    const free = Array.from({ length: playgroundLimits.files }, (_, at) => `new-${at + 1}.yaml`).find(
      (each) => !names.includes(each),
    )!;
    visit.writeFile(free, "");
    setChosen(free);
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
        {names.length < playgroundLimits.files && (
          <Button look="quiet" icon="create" label={t.newFile} onClick={addFile} />
        )}
        {name && (
          <Button look="quiet" icon="download" label={t.download} onClick={() => saveFile(name, [files[name]!])} />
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
      {name ? (
        <Editor
          key={name}
          text={files[name]!}
          plainName={isScript ? "JavaScript" : undefined}
          onChange={(text) => visit.writeFile(name, text)}
          onSubmit={submit}
        />
      ) : (
        <EmptyState>{t.noFiles}</EmptyState>
      )}
    </section>
  );
}
