/** Records a Warning Event on each object that needs a disabled or unsupported feature. See `features.ts`. */
import { keyOf, parseTime } from "#api/index.ts";
import { type ControllerDescriptor, eventPermission, watch } from "../controller.ts";
import { unsupportedFeatureEvent, unsupportedFeatures } from "./features.ts";

/** Time allowed for an external replacement of a disabled component to handle a new object. */
const graceMs = 3_000;
/** Events expire after an hour, so repeat them sooner. */
const repeatMs = 50 * 60_000;

export const unservedFeaturesController: ControllerDescriptor = {
  name: "unserved-features-controller",
  concurrency: 1,
  isAlwaysOn: true,
  permissions: [eventPermission],
  setUp({ world, informers, recorder, options: { disabledParts } }) {
    const features = unsupportedFeatures
      .filter(({ part }) => disabledParts !== undefined && (part === undefined || disabledParts.has(part)))
      .map((feature) => ({ feature, objects: informers.informer(feature.resource) }));
    /** Keyed by queue key: `<feature index> <object key>`. */
    const reported = new Map<string, { readonly uid: string | undefined; readonly atMs: number }>();
    return {
      watches: features.map(({ feature, objects }, index) =>
        watch(objects, (object) => (feature.isWaiting(object) ? [`${index} ${keyOf(object)}`] : [])),
      ),
      async reconcile(key) {
        const [index, objectKey] = key.split(" ");
        const { feature, objects } = features[Number(index)]!;
        const object = objects.get(objectKey!);
        if (object === undefined || !feature.isWaiting(object)) return void reported.delete(key);
        const { uid, creationTimestamp } = object.metadata;
        const last = reported.get(key);
        const firstAtMs = feature.part === undefined ? 0 : parseTime(creationTimestamp)! + graceMs;
        const nowMs = world.clock.now();
        const dueAtMs = last !== undefined && last.uid === uid ? last.atMs + repeatMs : firstAtMs;
        if (dueAtMs > nowMs) return { requeueAfterMs: dueAtMs - nowMs };
        recorder.event(object, { type: "Warning", ...unsupportedFeatureEvent(feature) });
        reported.set(key, { uid, atMs: nowMs });
        return { requeueAfterMs: repeatMs };
      },
    };
  },
};
