/**
 * The page layout. A wide window shows the lesson, the cluster, the editor and the terminal; a phone shows one at a
 * time.
 */
import { useEffect, useState } from "preact/hooks";
import { Button, language, Logo, ToastList, Notice, Preferences, Select, showToast } from "#dashboard/browser/index.ts";
import { errorMessage } from "#lib/base/index.ts";
import { lessons } from "../../lessons/index.ts";
import { scenarioToFragment } from "../../scenario.ts";
import { solvedLessons } from "../progress.ts";
import type { LessonSession } from "../lesson-session.ts";
import { localizedTexts } from "../words.ts";
import { ClusterView } from "./cluster.tsx";
import { DashboardView } from "./dashboard.tsx";
import { EditorView } from "./editor.tsx";
import { LessonView } from "./lesson.tsx";
import { TerminalView } from "./terminal.tsx";

const viewNames = ["lesson", "cluster", "editor", "terminal", "dashboard"] as const;
type ViewName = (typeof viewNames)[number];

interface AppProps {
  readonly visit: LessonSession;
  readonly dashboardDocument: string;
  readonly onRestart: () => void;
}

export function App({ visit, dashboardDocument, onRestart }: AppProps) {
  const t = localizedTexts();
  const [view, setView] = useState<ViewName>("lesson");
  const title = `${visit.lesson.title[language.value]} · kubun ${t.title}`;
  useEffect(() => {
    document.title = title;
  }, [title]);
  useEffect(() => setView("lesson"), [visit]);

  // A phone shows one view, and a command seems to hang if "Next" is in another.
  const isPaused = visit.steps.value?.current !== undefined;
  useEffect(() => {
    if (isPaused && view === "terminal") setView("cluster");
  }, [isPaused]);

  const run = (line: string) => {
    setView("terminal");
    void visit.run(line);
  };
  const options = lessons.map(
    ({ id, title: name }, index) =>
      [id, `${index + 1}. ${name[language.value]}${solvedLessons.value.has(id) ? " ✓" : ""}`] as const,
  );
  return (
    <div class="playground" data-view={view} onClickCapture={ignoreRepeatedClick}>
      <header>
        <h1>
          <Logo />
          <span class="wide-only">kubun {t.title}</span>
        </h1>
        <Select label={t.lesson} value={visit.lesson.id} options={options} onChange={(id) => (location.hash = id)} />
        <p class="simulated">{t.simulated}</p>
        <div class="actions">
          <Button look="quiet" onClick={onRestart}>
            {t.restart}
          </Button>
          <Button icon="services" onClick={() => share(visit)}>
            <span class="wide-only">{t.share}</span>
          </Button>
          <Preferences />
        </div>
      </header>
      <nav class="views" aria-label={t.views}>
        {viewNames.map((name) => (
          <button type="button" data-name={name} aria-pressed={name === view} onClick={() => setView(name)}>
            {t[name]}
          </button>
        ))}
      </nav>
      <main key={visit}>
        {visit.failure.value && <Notice tone="bad">{t.failed(visit.failure.value)}</Notice>}
        <LessonView visit={visit} onRun={run} />
        <ClusterView visit={visit} />
        <EditorView visit={visit} onRun={run} />
        <TerminalView visit={visit} />
        <DashboardView visit={visit} source={dashboardDocument} isShown={view === "dashboard"} />
      </main>
      <ToastList />
    </div>
  );
}

/** The second click of a double click would undo a toggle, or hit whatever has taken the place of the first target. */
function ignoreRepeatedClick(event: MouseEvent): void {
  const control = (event.target as Element).closest("button, a, summary");
  if (event.detail < 2 || control === null || control.closest("[data-repeatable]")) return;
  event.preventDefault();
  event.stopPropagation();
}

async function share(visit: LessonSession): Promise<void> {
  const t = localizedTexts();
  try {
    const { scenario, omissions } = await visit.share();
    const fragment = scenarioToFragment(scenario);
    if (fragment === undefined) return showToast(t.tooLarge, "bad");
    visit.workspace.showLink(fragment);
    const lists = Array.from(
      Map.groupBy(omissions, ({ type }) => type),
      ([type, group]) => t.omissions[type](group.map(({ name }) => name).join(", ")),
    );
    if (lists.length > 0) showToast(`${t.notShared} ${lists.join("; ")}`, "busy");
  } catch (error) {
    return showToast(errorMessage(error), "bad");
  }
  // The clipboard API is unavailable over plain HTTP.
  await Promise.try(() => navigator.clipboard.writeText(location.href)).then(
    () => showToast(t.copied),
    () => showToast(t.linkReady),
  );
}
