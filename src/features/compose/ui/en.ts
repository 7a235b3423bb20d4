/** English texts for the Compose editor. */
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
  composeSwitchData: "Switch to the other data. The old data is kept, but not copied.",
  composeRemoveOrphans: (services: string) => `Remove the services that are not in the file: ${services}`,
};

declare module "#dashboard/languages/index.ts" {
  interface Texts extends Readonly<typeof composeEnglish> {}
}
