/** The options of `pods/log`. Pure. */
import { badRequest, type FieldError, forbiddenField, invalid, invalidValue, parseTime } from "#api/index.ts";
import { parseBooleanParam } from "../../request-info.ts";

const numbers = [
  { name: "tailLines", min: 0, rule: "must be greater than or equal to 0" },
  { name: "limitBytes", min: 1, rule: "must be greater than 0" },
  { name: "sinceSeconds", min: 1, rule: "must be greater than 0" },
] as const;

/** Returns the client's options in the canonical form that the kubelet reads. Throws BadRequest or Invalid. */
export function logQueryOf(parameters: URLSearchParams, podName: string): URLSearchParams {
  const query = new URLSearchParams();
  const errors: FieldError[] = [];
  for (const name of ["follow", "previous", "timestamps"])
    if (parseBooleanParam(parameters.get(name))) query.set(name, "true");
  for (const { name, min, rule } of numbers) {
    const text = parameters.get(name);
    if (!text) continue;
    if (!/^[+-]?\d+$/.test(text)) throw badRequest(`${name} must be a whole number, not ${JSON.stringify(text)}`);
    if (Number(text) < min) errors.push(invalidValue(name, Number(text), rule));
    query.set(name, text);
  }
  const sinceTime = parameters.get("sinceTime");
  if (sinceTime) {
    if (parseTime(sinceTime) === undefined)
      throw badRequest(`sinceTime must be a time of RFC 3339, not ${JSON.stringify(sinceTime)}`);
    if (query.has("sinceSeconds"))
      errors.push(forbiddenField("[]", "at most one of `sinceTime` or `sinceSeconds` may be specified"));
    query.set("sinceTime", sinceTime);
  }
  if (errors.length > 0) throw invalid({ group: "", kind: "PodLogOptions", name: podName }, errors);
  const stream = parameters.get("stream");
  if (stream) query.set("stream", stream);
  return query;
}
