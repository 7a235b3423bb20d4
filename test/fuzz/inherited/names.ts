/** Properties that every plain object inherits. No input may treat them differently from other words. */
export const inheritedNames = ["__proto__", "constructor", "toString"] as const;

/** Replaces each inherited name with an ordinary word that has the same length, case and place in the alphabet. */
export const withOrdinaryNames = (text: string): string =>
  text.replace(/(?<=__prot)o|(?<=constructo)r|(?<=tostrin)g/gi, (letter) => (letter < "a" ? "Q" : "q"));

/** Replaces the words and numbers of a string for which `nameFor` returns a name, and keeps its punctuation. */
export function replaceWords(text: string, nameFor: (index: number) => string | undefined): string {
  let index = 0;
  return text.replace(/[a-z_]+|\d+/gi, (word) => nameFor(index++) ?? word);
}
