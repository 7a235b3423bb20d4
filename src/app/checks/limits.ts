/** Nodes whose clocks differ by more do not accept each other's new certificates and tokens. */
export const clockDifferenceMsMax = 60_000;
