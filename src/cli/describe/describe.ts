/** The text of `agent describe` for one object: metadata, the fields of its kind, then its Events. */
import type { KubeObject } from "#api/index.ts";
import type { Event } from "#api/types/core.v1.ts";
import type { Describer, Related } from "./describer.ts";
import { eventsLine } from "./events.ts";
import { describeGeneric, describers, headLines } from "./kinds.ts";
import { render } from "./text.ts";

export function describeObject(object: KubeObject, related: Related, events: readonly Event[], nowMs: number): string {
  // `kind` determines the type of the object.
  const describe = (describers[object.kind ?? ""] ?? describeGeneric) as Describer<KubeObject>;
  return render([...headLines(object, nowMs), ...describe(object, related, nowMs), eventsLine(events, nowMs)]);
}
