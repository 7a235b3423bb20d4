import type { Pod } from "#api/types/core.v1.ts";
import { defineCommand, type Io, type OptionsOf } from "#cli/index.ts";
import { listLoadedImages } from "#api/client/index.ts";
import { type Draft, pinnedDigestOf } from "#api/index.ts";
import {
  composeServiceOf,
  displayImageOf,
  servicePodsOf,
  serviceTemplateOf,
  takeProjectSnapshot,
  workloadsOf,
} from "../api/index.ts";
import { projectFlags } from "./flags.ts";
import { formatLines, formatListing, listingFlags } from "./listing.ts";
import { connectToProject, projectNameOf } from "./project.ts";

const syntax = defineCommand("images [service...]", "list the images of the containers")
  .inherits(projectFlags)
  .connected()
  .option("-q, --quiet", "print only the image IDs")
  .with(listingFlags)
  .examples("agent compose images");

type Options = OptionsOf<typeof syntax>;

export const composeImagesCommand = syntax.runs("non-destructive", composeImages);

async function composeImages(io: Io, args: readonly string[], options: Options): Promise<void> {
  const { handle } = await connectToProject(io, options, projectNameOf(options, args));
  const [snapshot, loaded] = await Promise.all([
    takeProjectSnapshot(handle),
    listLoadedImages(handle.client, handle.namespace),
  ]);
  const rows = workloadsOf(snapshot, args).flatMap((workload) => {
    const service = composeServiceOf(workload)!;
    const pods = servicePodsOf(snapshot, service);
    const containers: readonly Partial<Draft<Pod>>[] = pods.length > 0 ? pods : [serviceTemplateOf(workload)];
    return containers.map(({ spec, status }, index) => {
      const image = spec!.containers[0]!.image!;
      const [, Repository, Tag = "latest"] = /^(.*?)(?::([^/:]+))?$/.exec(displayImageOf(image))!;
      const [, digest] = image.split("@");
      const id =
        loaded.find((each) => pinnedDigestOf(each.spec) === digest)?.spec.id ??
        digest ??
        status?.containerStatuses?.[0]?.imageID ??
        "";
      return { ContainerName: `${handle.project}-${service}-${index + 1}`, Repository, Tag, ID: id.split("@").at(-1)! };
    });
  });
  if (options.quiet) return io.out(formatLines(new Set(rows.flatMap(({ ID }) => ID.replace("sha256:", "") || []))));
  io.out(
    formatListing(
      rows,
      { CONTAINER: "ContainerName", REPOSITORY: "Repository", TAG: "Tag", "IMAGE ID": "ID" },
      options,
    ),
  );
}
