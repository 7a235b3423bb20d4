/** Entry point of the playground page. */
import { signal } from "@preact/signals";
import { render } from "preact";
import { translations } from "#cmd/dashboard/translations.ts";
import { startLanguage, tell } from "#dashboard/browser/index.ts";
import { lastLesson } from "#playground/browser/progress.ts";
import { App } from "#playground/browser/views/app.tsx";
import { Visit } from "#playground/browser/visit.ts";
import { words } from "#playground/browser/words.ts";
import { type Scenario, scenarioOf } from "#playground/scenario.ts";

const root = document.getElementById("app")!;
/** The build writes the URLs of the other entry points into the page. */
const { worker, dashboardScript, dashboardStyles } = root.dataset as Record<string, string>;
const dashboardDocument = `<!doctype html><link rel="stylesheet" href="${dashboardStyles}">
<script type="module" src="${dashboardScript}"></script><div id="app"></div>`;

const languageReady = startLanguage(translations).catch(() => undefined);
// Put the resumed lesson in the address, so that the Back button returns to it.
if (location.hash === "" && lastLesson() !== "") history.replaceState(null, "", `#${lastLesson()}`);
const current = signal(new Visit(scenarioOfAddress(), worker!));

function scenarioOfAddress(): Scenario {
  const scenario = scenarioOf(location.hash);
  if (scenario === undefined) void languageReady.then(() => tell(words().badLink, "bad"));
  return scenario ?? { lesson: "" };
}

function begin(scenario: Scenario): void {
  current.value.close();
  current.value = new Visit(scenario, worker!);
}

addEventListener("hashchange", () => begin(scenarioOfAddress()));
const restart = () => begin(current.value.scenario);

const Page = () => <App visit={current.value} dashboardDocument={dashboardDocument} onRestart={restart} />;
void languageReady.then(() => render(<Page />, root));
