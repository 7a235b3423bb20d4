/** Language and theme. Both follow the system until the user chooses. */
import { effect, signal } from "@preact/signals";
import type { ApiError } from "#api/index.ts";
import { errorMessage } from "#lib/base/index.ts";
import { type Language, loadTexts, preferredLanguage, type Texts, type Translations } from "../../languages/index.ts";
import { recognizeError } from "../../model/errors.ts";
import { SocketError } from "./api.ts";

/** Texts in the current language. All components are remounted when `language` changes. */
export let t: Texts;
let translations: Translations;
export const language = signal<Language>("en");

/** Sets `t` to English at once, and resolves when it has the preferred language. */
export function initLanguage(all: Translations): Promise<void> {
  translations = all;
  t = all.en;
  return loadPreferredLanguage();
}

async function loadPreferredLanguage(): Promise<void> {
  await loadLanguage(preferredLanguage([localStorage.getItem("kubun.language") ?? "", ...navigator.languages]));
}

export async function chooseLanguage(chosen: Language): Promise<void> {
  localStorage.setItem("kubun.language", chosen);
  await loadLanguage(chosen);
}

/** Syncs with preferences changed in other tabs and frames on this origin. */
export function syncPreferences(): void {
  addEventListener("storage", () => {
    void loadPreferredLanguage();
    isDark.value = initialTheme() === "dark";
  });
}

async function loadLanguage(chosen: Language): Promise<void> {
  t = await loadTexts(translations, chosen);
  document.documentElement.lang = language.value = chosen;
}

/** Other server messages are shown untranslated. */
export function describeError(error: unknown): string {
  if (error instanceof SocketError || error instanceof TypeError) return t.noAnswer;
  // The Compose engine's bundle has its own copy of ApiError.
  const { status } = (error ?? {}) as Partial<ApiError>;
  const known = status && recognizeError(status);
  if (!known) return errorMessage(error);
  return known.type === "forbidden" ? t.forbidden(known) : t.knownErrors[known.type](known.name);
}

const systemIsDark = matchMedia("(prefers-color-scheme: dark)");
const initialTheme = () => localStorage.getItem("kubun.theme") ?? (systemIsDark.matches ? "dark" : "light");

export const isDark = signal(initialTheme() === "dark");
systemIsDark.addEventListener("change", () => (isDark.value = initialTheme() === "dark"));
effect(() => {
  document.documentElement.dataset["theme"] = isDark.value ? "dark" : "light";
});

/** A choice that matches the system theme is not stored, so the page follows the system again. */
export function switchTheme(): void {
  isDark.value = !isDark.value;
  if (isDark.value === systemIsDark.matches) localStorage.removeItem("kubun.theme");
  else localStorage.setItem("kubun.theme", isDark.value ? "dark" : "light");
}

/** Returns a value from tokens.css, for libraries that cannot use CSS variables. */
export const styleToken = (token: string): string =>
  getComputedStyle(document.documentElement).getPropertyValue(`--${token}`).trim();
