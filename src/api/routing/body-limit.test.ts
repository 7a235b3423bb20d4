import { expect, test } from "bun:test";
import { bodyLimitOf } from "./body-limit.ts";

test.each([
  ["kubun.dev/max-body-size", "10Mi", 10_485_760],
  ["kubun.dev/max-body-size", "2k", 2_000],
  ["kubun.dev/max-body-size", "0", undefined],
  ["kubun.dev/max-body-size", "10m", "refused"],
  ["kubun.dev/max-body-size", "-1", "refused"],
  ["nginx.ingress.kubernetes.io/proxy-body-size", "10m", 10_485_760],
  ["nginx.ingress.kubernetes.io/proxy-body-size", "1K", 1_024],
  ["nginx.ingress.kubernetes.io/proxy-body-size", "lots", "refused"],
])("%s: %s", (name, value, expected) => {
  let refusal: string | undefined;
  const limit = bodyLimitOf({ [name]: value }, () => (refusal = "refused"));
  expect(limit ?? refusal).toBe(expected);
});
