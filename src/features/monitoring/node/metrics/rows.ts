import {
  addMeasurements,
  downsample,
  intervalStartMs,
  type Measurement,
  type MeasurementRow,
} from "../../api/measurement.ts";

/** Collects measurements into one row for each interval and namespace. */
export class RowBuilder {
  readonly #stepMs: number;
  readonly #rows = new Map<string, MeasurementRow & { readonly objects: Record<string, Measurement> }>();
  measurementCount = 0;

  constructor(stepMs: number) {
    this.#stepMs = stepMs;
  }

  get rows(): readonly MeasurementRow[] {
    return [...this.#rows.values()];
  }

  add(row: MeasurementRow, isSelected: (object: string) => boolean = () => true): this {
    const startMs = intervalStartMs(row.startMs, this.#stepMs);
    const key = `${startMs} ${row.namespaceUid}`;
    for (const object of Object.keys(row.objects).filter(isSelected)) {
      if (!this.#rows.has(key)) this.#rows.set(key, { ...row, startMs, objects: {} });
      const objects: Record<string, Measurement> = this.#rows.get(key)!.objects;
      if (objects[object] === undefined) this.measurementCount++;
      objects[object] = downsample(objects[object], row.objects[object]!);
    }
    return this;
  }
}

export const objectsPerRowMax = 200;
export const overflowObject = "Other/(too many objects)";

/** Adds up the objects beyond the limit. The first ones remain, so short-lived objects cannot displace lasting ones. */
export function limitCardinality(row: MeasurementRow): MeasurementRow {
  const entries = Object.entries(row.objects);
  if (entries.length <= objectsPerRowMax) return row;
  const objects = Object.fromEntries(entries.slice(0, objectsPerRowMax));
  for (const [, each] of entries.slice(objectsPerRowMax))
    objects[overflowObject] = addMeasurements(objects[overflowObject], each);
  return { ...row, objects };
}
