/** FNV-1a with 32 bits over UTF-16 code units, which needs no allocation. The result is signed. */
export function fnv1aOfCodeUnits(text: string, seed = 0x811c9dc5): number {
  let hash = seed;
  for (let index = 0; index < text.length; index++) hash = Math.imul(hash ^ text.charCodeAt(index), 0x01000193);
  return hash;
}
