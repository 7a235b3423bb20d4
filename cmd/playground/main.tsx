/** Entry point of the playground page. */
import { signal } from "@preact/signals";
import { render } from "preact";
import { translations } from "#cmd/dashboard/translations.ts";
import { initLanguage, showToast } from "#dashboard/browser/index.ts";
import { lastLesson } from "#playground/browser/progress.ts";
import { App } from "#playground/browser/views/app.tsx";
import { LessonSession } from "#playground/browser/lesson-session.ts";
import { localizedTexts } from "#playground/browser/words.ts";
import { type Scenario, scenarioFromFragment } from "#playground/scenario.ts";

const root = document.getElementById("app")!;
/** The build writes the URLs of the other entry points into the page. */
const { worker, dashboardScript, dashboardStyles } = root.dataset as Record<string, string>;
const dashboardDocument = `<!doctype html><link rel="stylesheet" href="${dashboardStyles}">
<script type="module" src="${dashboardScript}"></script><div id="app"></div>`;

const languageReady = initLanguage(translations).catch(() => undefined);
// Put the resumed lesson in the address, so that the Back button returns to it.
if (location.hash === "" && lastLesson() !== "") history.replaceState(null, "", `#${lastLesson()}`);
const current = signal(new LessonSession(scenarioOfAddress(), worker!));

function scenarioOfAddress(): Scenario {
  const scenario = scenarioFromFragment(location.hash);
  if (scenario === undefined) void languageReady.then(() => showToast(localizedTexts().badLink, "bad"));
  return scenario ?? { lesson: "" };
}

function begin(scenario: Scenario): void {
  current.value.close();
  current.value = new LessonSession(scenario, worker!);
}

addEventListener("hashchange", () => begin(scenarioOfAddress()));

function restart(): void {
  const { workspace, lesson } = current.value;
  if (!confirm(localizedTexts().restartQuestion)) return;
  workspace.discard();
  if (!workspace.isFromLink) history.replaceState(null, "", `#${lesson.id}`);
  begin(scenarioOfAddress());
}

const Page = () => <App visit={current.value} dashboardDocument={dashboardDocument} onRestart={restart} />;
void languageReady.then(() => render(<Page />, root));
