/** To add a language, write its file and a line here. The type checker names every text that it lacks. */
import { english, type Texts } from "./en.ts";

export const languages = {
  en: { name: "English", load: async () => english },
  ko: { name: "한국어", load: async () => (await import("./ko.ts")).korean },
} as const satisfies Record<string, { readonly name: string; readonly load: () => Promise<Texts> }>;

export type Language = keyof typeof languages;

/** Returns the first of the tags, such as `ko-KR`, for which there are texts. */
export function preferredLanguage(tags: readonly string[]): Language {
  return tags.map((tag) => tag.split("-")[0]!).find((code): code is Language => Object.hasOwn(languages, code)) ?? "en";
}
