/** The entry of the frame with the dashboard. The frame keeps its styles and its keys apart from those of the page. */
import { render } from "preact";
import {
  followPreferences,
  language,
  loadShell,
  setHost,
  startLanguage,
  startNavigation,
} from "#dashboard/browser/index.ts";
import { simulatedHost } from "./simulated-host.tsx";

const { port1, port2 } = new MessageChannel();
parent.postMessage("api", { targetOrigin: "/", transfer: [port2] });
setHost(simulatedHost(port1));
startNavigation();
followPreferences();

// A link that the dashboard does not handle itself would load the real one of this node into the frame or into a new tab.
for (const type of ["click", "auxclick"])
  addEventListener(type, (event) => (event.target as Element).closest("a:not([download])") && event.preventDefault());

async function start(): Promise<void> {
  const [Shell] = await Promise.all([loadShell(), startLanguage()]);
  const App = () => <Shell key={language.value} />;
  render(<App />, document.getElementById("app")!);
}

void start();
