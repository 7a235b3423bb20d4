/**
 * Reports a slow store disk. A slow disk makes nodes flap and writes time out, and nothing else would point to the
 * cause.
 */
import { defineHostComponent, type ComponentHealthResult, startedComponent } from "../../components/component.ts";
import { store } from "./store.ts";

export const disk = defineHostComponent({
  name: "disk",
  runsIn: "agent",
  isEnabled: ({ datastore }) => datastore === undefined,
  needs: { store },
  start: ({ world, paths, store }) =>
    startedComponent((): ComponentHealthResult => {
      const slowness = store.syncTimes!.slowness(world.clock.now());
      return slowness === undefined ? undefined : { code: "DiskSlow", detail: `the disk of ${paths.root} ${slowness}` };
    }),
  health: (findProblem) => findProblem(),
});
