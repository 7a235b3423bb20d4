/** What `agent local` needs to run nodes as containers of Docker. */
export { selfTar } from "../images/build-self.ts";
export { awaitProgress, connectDocker, ignoring, importImage, messageOf, openStream } from "./daemon.ts";
