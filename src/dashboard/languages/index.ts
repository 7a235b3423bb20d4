/** To add a language, add its name here. The type checker then reports the missing texts. */
import type { ProblemTexts } from "#api/problems/index.ts";
import type { coreEnglish } from "./en.ts";

export const languageNames = { en: "English", ko: "한국어" } as const;

export type Language = keyof typeof languageNames;

/** All texts in one language. Each feature adds its own to this interface, by module augmentation in its `ui/en.ts`. */
export interface Texts extends Readonly<typeof coreEnglish> {
  /** Absent in English, which the problems' definitions are written in. */
  readonly problemTexts?: ProblemTexts;
}

/** English is always loaded, as the fallback. Other languages are downloaded when they are chosen. */
export type Translations = { readonly en: Texts } & Readonly<Record<Exclude<Language, "en">, () => Promise<Texts>>>;

export const loadTexts = async (translations: Translations, language: Language): Promise<Texts> =>
  language === "en" ? translations.en : translations[language]();

/** Returns the first supported language among tags such as `ko-KR`. */
export function preferredLanguage(tags: readonly string[]): Language {
  return (
    tags.map((tag) => tag.split("-")[0]).find((code): code is Language => Object.hasOwn(languageNames, code)) ?? "en"
  );
}
