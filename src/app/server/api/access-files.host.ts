/** Keeps the API server's access settings current. */
import { defineHostComponent, startedComponent } from "../../components/component.ts";
import { accessSettings, watchAccessConfig } from "./access.host.ts";
import { apiServer } from "./api-server.ts";

/** Reloads the authentication and authorization files when they change. */
export const accessFiles = defineHostComponent({
  name: "access-files",
  runsIn: "agent",
  needs: { apiServer, settings: accessSettings },
  start({ world, config, apiServer, settings }) {
    const follower = watchAccessConfig(config, world, { apiServer, settings });
    return startedComponent(() => [...follower.problems(), ...apiServer.accessProblems()], follower.stop);
  },
  health: (problems) => problems(),
});
