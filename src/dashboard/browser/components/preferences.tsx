import { errorMessage } from "#lib/base/index.ts";
import { type Language, languageNames } from "../../languages/index.ts";
import { showToast } from "../state/messages.ts";
import { chooseLanguage, isDark, language, switchTheme, t } from "../state/preferences.ts";
import { mayLeavePage } from "../state/unsaved.ts";
import { Button, Select } from "./basics.tsx";

export function Preferences() {
  const options = Object.entries(languageNames).map(([code, name]) => [code as Language, name] as const);
  // A language's texts are downloaded on demand, which can fail.
  const choose = (chosen: Language) => {
    if (mayLeavePage()) chooseLanguage(chosen).catch((error: unknown) => showToast(errorMessage(error), "bad"));
  };
  return (
    <>
      <Select label={t.language} value={language.value} options={options} onChange={choose} />
      <Button
        look="quiet"
        icon={isDark.value ? "light" : "dark"}
        label={isDark.value ? t.lightTheme : t.darkTheme}
        onClick={switchTheme}
      />
    </>
  );
}
