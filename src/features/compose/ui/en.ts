/** English texts for the Compose editor. */
import type { Risk } from "#features/releases/api/index.ts";

export const composeEnglish = {
  composeFile: "Compose file",
  composeFileHint:
    "The file and its variables are stored in a Secret. Local files and build sections need “agent compose up”.",
  composeName: "Project name",
  composeNameHint: "Also used as the namespace. Defaults to the file’s top-level “name”.",
  composeVariablesHint:
    "These replace ${NAME} in the file, like a .env file. Values from “agent compose env” take precedence.",
  composeWorking: "Working… Keep this tab open.",
  composeRuns: (project: string) => `${project} is running.`,
  composeOpen: "Open the application",
  composePrevious: "Load previous version",
  composeNotStored:
    "This project has no stored file, because “agent compose up” does not upload it. A file that you apply here updates the project.",
  composeDrifted: "The services were changed after this file was applied. Applying it again undoes those changes.",
  risks: {
    writer: (name, items) =>
      `Let several pods write to ${name} at once (${items.join(", ")}). This corrupts a database.`,
    detach: (name, [path, volume]) => `Unmount ${volume} at ${path} from ${name}. That data is kept.`,
    replace: (name, [path, from, to]) =>
      `Switch ${path} in ${name} from ${from} to ${to}. The old data is kept, but not copied.`,
    move: (name, [from, to]) => `Start ${name} without its data. The new image keeps data in ${to}, not in ${from}.`,
    split: (name, items) => `Create the volume ${name} empty. It does not share the files of ${items.join(", ")}.`,
    blank: (name, items) => `Empty ${items.join(", ")} in ${name}, wholly or in part. A variable may be missing.`,
    route: (name, items) => `Serve ${name} without its ${items.join(", ")}.`,
    host: (name, items) =>
      `Apply the Ingress ${name} for ${items.join(", ")} with your permissions. Other users of the namespace can make its releases and store its variables.`,
    author: (name, items) => `Deploy ${items.join(", ")} as chosen by ${name}, and not by you.`,
    secret: (name, items) => `Revert ${items.join(", ")} in ${name}. An old password or key may no longer be valid.`,
    image: (name, items) => `Change the image of ${name}. It may not be able to read the data in ${items.join(", ")}.`,
  } satisfies Record<Risk["type"], (name: string, items: readonly string[]) => string>,
  composeRemoveOrphans: (services: string) => `Remove the services that are not in the file: ${services}`,
};

declare module "#dashboard/languages/index.ts" {
  interface Texts extends Readonly<typeof composeEnglish> {}
}
