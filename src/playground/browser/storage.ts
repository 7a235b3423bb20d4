/** Browser storage, which may be blocked or full. Then nothing outlasts the page. */
type Area = "localStorage" | "sessionStorage";

const prefix = "kubun.playground.";

export function readStored(area: Area, key: string): string | undefined {
  try {
    return window[area].getItem(prefix + key) ?? undefined;
  } catch {
    return undefined;
  }
}

/** Returns false if the value was not stored. */
export function writeStored(area: Area, key: string, value: string): boolean {
  try {
    window[area].setItem(prefix + key, value);
    return true;
  } catch {
    return false;
  }
}
