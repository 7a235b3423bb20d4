/** Entry point of the dashboard iframe, which isolates the dashboard's styles and shortcuts from the page. */
import { render } from "preact";
import { composition } from "#cmd/dashboard/composition.ts";
import { translations } from "#cmd/dashboard/translations.ts";
import {
  syncPreferences,
  language,
  loadShell,
  setDashboardHost,
  initLanguage,
  startNavigation,
} from "#dashboard/browser/index.ts";
import { setComposition } from "#dashboard/browser/state/composition.ts";
import { simulatedHost } from "#playground/browser/simulated-host.tsx";

const { port1, port2 } = new MessageChannel();
parent.postMessage("api", { targetOrigin: "/", transfer: [port2] });
setComposition(composition);
setDashboardHost(simulatedHost(port1));
startNavigation();
syncPreferences();

// A link that the dashboard does not handle would load this node's real dashboard into the frame or a new tab.
for (const type of ["click", "auxclick"])
  addEventListener(type, (event) => (event.target as Element).closest("a:not([download])") && event.preventDefault());

async function start(): Promise<void> {
  const [Shell] = await Promise.all([loadShell(), initLanguage(translations)]);
  const App = () => <Shell key={language.value} />;
  render(<App />, document.getElementById("app")!);
}

void start();
