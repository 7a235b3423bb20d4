/** Entry point of the dashboard bundle. */
import { render } from "preact";
import { useEffect } from "preact/hooks";
import { nodeHost } from "#dashboard/browser/node-host.ts";
import { SignIn } from "#dashboard/browser/pages/sign-in.tsx";
import { Account } from "#dashboard/browser/shell/account.tsx";
import { Shell } from "#dashboard/browser/shell/shell.tsx";
import { setComposition } from "#dashboard/browser/state/composition.ts";
import { watchConnection } from "#dashboard/browser/state/connection.ts";
import { setDashboardHost } from "#dashboard/browser/state/host.ts";
import { startNavigation } from "#dashboard/browser/state/navigation.ts";
import { language, initLanguage } from "#dashboard/browser/state/preferences.ts";
import { session, startSession } from "#dashboard/browser/state/session.ts";
import { translations } from "./translations.ts";
import { composition } from "./composition.ts";

function App() {
  const current = session.value;
  // Signing out reloads the page.
  useEffect(() => {
    if (current.type === "signedIn") void watchConnection();
  }, [current.type]);
  if (current.type === "signedIn") return <Shell key={language.value} account={<Account user={current.user} />} />;
  return current.type === "signedOut" ? <SignIn key={language.value} reason={current.reason} /> : null;
}

setComposition(composition);
setDashboardHost(nodeHost);
startNavigation();
// A top-level await would make the bundler split the first download into many small chunks.
void Promise.allSettled([initLanguage(translations), startSession()]).then(() =>
  render(<App />, document.getElementById("app")!),
);
