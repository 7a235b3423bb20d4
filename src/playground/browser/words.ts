import { language } from "#dashboard/browser/index.ts";
import { type Texts, texts } from "../texts.ts";

/** A component that calls this is drawn again when the language changes. */
export const words = (): Texts => texts[language.value];
