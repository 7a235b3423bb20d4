/** Watches the disk of the store. A slow one makes nodes flap and writes time out, and nothing else would name it. */
import { diskComponent } from "#api/index.ts";
import { defineComponent, started } from "../components/component.ts";
import { store } from "./store.ts";

export const disk = defineComponent({
  name: diskComponent,
  runsIn: "agent",
  isEnabled: ({ datastore }) => datastore === undefined,
  needs: { store },
  start: ({ world, paths, store }) =>
    started((): string | undefined => {
      const slowness = store.syncTimes!.slowness(world.clock.now());
      return slowness && `the disk of ${paths.root} ${slowness}`;
    }),
  health: (findProblem) => findProblem(),
});
