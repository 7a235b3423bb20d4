/** The ReleaseAuthors admission plugin. It writes the authenticated user into a release's record, and keeps it there. */
import * as v from "valibot";
import { releaseOfLabel } from "#api/application/index.ts";
import type { Draft } from "#api/index.ts";
import { restoredByAnnotation, systemAdminUser } from "#api/kubun/index.ts";
import type { ConfigMap } from "#api/types/core.v1.ts";
import { type AdmissionPlugin, forResource } from "#apiserver/index.ts";
import { tryDecodeJson } from "#lib/base/schema/index.ts";

export const releaseAdmissionPlugins = [releaseAuthors];

function releaseAuthors(): AdmissionPlugin {
  return {
    name: "ReleaseAuthors",
    operations: ["CREATE", "UPDATE"],
    matches: forResource({ group: "", resource: "configmaps" }),
    admit({ object, old, user: { username } }) {
      const configMap = object as Draft<ConfigMap>;
      const record = recordIn(configMap);
      const isRestored =
        username === systemAdminUser.username && configMap.metadata.annotations?.[restoredByAnnotation];
      if (record === undefined || (isRestored && old === undefined)) return;

      // With another application or number, the record describes a new release.
      const before = old && recordIn(old);
      const user = before?.id === record.id ? before.release.user : username;
      if (user !== record.release.user)
        configMap.data = { ...configMap.data, release: JSON.stringify({ ...record.release, user }) };
    },
  };
}

const authoredSchema = v.looseObject({ number: v.number(), user: v.string() });

function recordIn({ metadata, data }: Draft<ConfigMap>) {
  const application = metadata.labels?.[releaseOfLabel];
  const release = application === undefined ? undefined : tryDecodeJson(authoredSchema, data?.["release"]);
  return release && { id: `${application}/${release.number}`, release };
}
