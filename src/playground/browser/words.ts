import { language } from "#dashboard/browser/index.ts";
import { type Texts, texts } from "../texts.ts";

/** Returns the texts in the current language. A component that calls this re-renders when the language changes. */
export const localizedTexts = (): Texts => texts[language.value];
