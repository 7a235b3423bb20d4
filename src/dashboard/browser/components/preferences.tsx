import { type Language, languages } from "../../languages/index.ts";
import { chooseLanguage, isDark, language, switchTheme, t } from "../state/preferences.ts";
import { Button, Select } from "./basics.tsx";

export function Preferences() {
  const options = Object.entries(languages).map(([code, { name }]) => [code as Language, name] as const);
  return (
    <>
      <Select label={t.language} value={language.value} options={options} onChange={chooseLanguage} />
      <Button
        look="quiet"
        icon={isDark.value ? "light" : "dark"}
        label={isDark.value ? t.lightTheme : t.darkTheme}
        onClick={switchTheme}
      />
    </>
  );
}
