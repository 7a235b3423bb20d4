/** The button that does what a problem's command does. */
import { objectPath } from "#api/client/index.ts";
import type { Problem } from "#api/problems/index.ts";
import type { Deployment } from "#api/types/apps.v1.ts";
import type { Node } from "#api/types/core.v1.ts";
import { outOfServicePatch, quickFixFor } from "../../model/remedies.ts";
import { wellKnownResources } from "../../model/resources.ts";
import { patch, requestJson } from "../state/api.ts";
import { hrefOf } from "../state/navigation.ts";
import { kubunPermission, permissionFor } from "../state/permissions.ts";
import { t } from "../state/preferences.ts";
import { Button } from "./basics.tsx";
import { showConfirmation, runWithToast } from "./dialogs.tsx";

export function QuickFixButton({ problem: { command = "", object } }: { readonly problem: Problem }) {
  const remedy = quickFixFor(command);
  switch (remedy?.type) {
    case undefined:
      return null;
    case "page":
      return (
        <Button icon="next" href={hrefOf(remedy.pageRef)}>
          {t.openPage}
        </Button>
      );
    case "restoreVolume":
      return (
        <Button
          icon="storage"
          needs={kubunPermission("create", "restores")}
          href={hrefOf({ page: "feature", name: "volumes", path: [remedy.namespace, remedy.claim] })}
        >
          {t.restoreFromBackup}
        </Button>
      );
    case "rollBack": {
      const resource = wellKnownResources.deployments;
      const run = async () =>
        (await import("../object/rollback.ts")).confirmRolloutUndo({
          resource,
          object: await requestJson<Deployment>(objectPath(resource, object)),
        });
      return (
        <Button icon="rollback" needs={permissionFor("patch", resource, object)} onClick={() => runWithToast(run())}>
          {t.rollBack}
        </Button>
      );
    }
    case "outOfService":
      return (
        <Button
          icon="power"
          needs={permissionFor("patch", wellKnownResources.nodes)}
          onClick={() => askOutOfService(remedy.node, remedy.isOut)}
        >
          {remedy.isOut ? t.markOutOfService : t.markInService}
        </Button>
      );
  }
}

function askOutOfService(name: string, isOut: boolean): void {
  const path = objectPath(wellKnownResources.nodes, { name });
  const act = async () => {
    await patch(path, outOfServicePatch(await requestJson<Node>(path), isOut));
    return t.changed(name);
  };
  const verb = isOut ? t.markOutOfService : t.markInService;
  showConfirmation({ title: `${verb}: ${name}`, text: isOut && t.outOfServiceWarning, verb, isDangerous: isOut, act });
}
