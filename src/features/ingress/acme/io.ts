export { encodeTxtUpdate, dnsUpdateErrorOf, lengthPrefixed, tsigAlgorithms, type TsigKey } from "./dns-update.ts";
