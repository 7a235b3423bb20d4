/** The text of `agent describe` for one object: metadata, the fields of its kind, then its Events. */
import type { KubeObject } from "#api/index.ts";
import type { Event } from "#api/types/core.v1.ts";
import type { Describer, RelatedObjects } from "./describer.ts";
import { describeEventsSection } from "./events.ts";
import { describeGeneric } from "./generic.ts";
import { describers, metadataLines } from "./kinds.ts";
import { renderDescription } from "./text.ts";

export function describeObject(
  object: KubeObject,
  related: RelatedObjects,
  events: readonly Event[] | undefined,
  nowMs: number,
): string {
  // `kind` determines the type of the object.
  const describe = (describers[object.kind ?? ""] ?? describeGeneric) as Describer<KubeObject>;
  return renderDescription([
    ...metadataLines(object, nowMs),
    ...describe(object, related, nowMs),
    ...(events ? [describeEventsSection(events, nowMs)] : []),
  ]);
}
