/** The entry of the bundle. */
import { render } from "preact";
import { SignIn } from "./pages/sign-in.tsx";
import { Shell } from "./shell/shell.tsx";
import { language, startLanguage } from "./state/preferences.ts";
import { session, startSession } from "./state/session.ts";

function App() {
  const current = session.value;
  if (current.type === "signedIn") return <Shell key={language.value} user={current.user} />;
  return current.type === "signedOut" ? <SignIn key={language.value} reason={current.reason} /> : null;
}

await Promise.allSettled([startLanguage(), startSession()]);
render(<App />, document.getElementById("app")!);
