/** Keeps the API server's access settings current. */
import { defineHostComponent, started } from "../../components/component.ts";
import { accessSettings, followAccess } from "./access.host.ts";
import { apiServer } from "./api-server.ts";

/** Reloads the authentication and authorization files when they change. */
export const accessFiles = defineHostComponent({
  name: "access-files",
  runsIn: "agent",
  needs: { apiServer, settings: accessSettings },
  start({ world, config, apiServer, settings }) {
    const follower = followAccess(config, world, { apiServer, settings });
    return started(() => [...follower.problems(), ...apiServer.accessProblems()], follower.stop);
  },
  health: (problems) => problems(),
});
