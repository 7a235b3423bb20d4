import { expect, test } from "bun:test";
import { parseQuantity, quantityValue } from "../meta/quantity.ts";
import { parseBandwidth } from "./third-party-keys.ts";

test.each(["1k", "4M", "2.5G", "10Mi", "1e6", "64000", "1P"])("parses the bandwidth annotation %s", (text) => {
  expect(parseBandwidth(text)).toBe(Number(quantityValue(parseQuantity(text))));
});

test.each([undefined, "", "999", "2P", "10m", "-1M", "10Mbit"])("the bandwidth annotation %p is invalid", (text) => {
  expect(parseBandwidth(text)).toBeUndefined();
});
