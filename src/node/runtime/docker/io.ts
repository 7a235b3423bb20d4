/** The Docker helpers that `agent local` uses to run nodes as containers. */
export { agentRootfsTar } from "../images/build-self.ts";
export {
  awaitProgress,
  connectDocker,
  ignoreStatusCodes,
  importImage,
  dockerErrorMessage,
  openStream,
} from "./daemon.ts";
