/** The form that deploys an image under a host name. It creates the same objects as `agent deploy`. */
import { useState } from "preact/hooks";
import { applicationFromForm, appNameFromImage } from "../../model/deploy-form.ts";
import { formatRoute } from "../../model/routes.ts";
import { Button, ErrorNotice, FormField, Page } from "../components/basics.tsx";
import { useSubmit } from "../components/dialogs.tsx";
import { navigateAfterSaving, namespace, route } from "../state/navigation.ts";
import { t } from "../state/preferences.ts";
import { composition } from "../state/composition.ts";

export function DeployPage() {
  const [[image, typedName], setTyped] = useState(["", ""]);
  const name = typedName || appNameFromImage(image) || "shop";
  const { submit, isBusy, error } = useSubmit(deploy);
  const plain = { spellcheck: false, autocapitalize: "off", autocomplete: "off" } as const;
  return (
    <Page title={t.deployImage}>
      <form class="card form narrow" onSubmit={submit}>
        <FormField label={t.image} hint={t.imageHint}>
          {(ids) => (
            <input
              {...ids}
              {...plain}
              name="image"
              required
              placeholder="nginx:1.29"
              onInput={({ currentTarget }) => setTyped([currentTarget.value, typedName])}
            />
          )}
        </FormField>
        <div class="pair">
          <FormField label={t.port} hint={t.portHint}>
            {(ids) => <input {...ids} name="port" type="number" min={1} max={65_535} />}
          </FormField>
          <FormField label={t.host} hint={t.hostHint}>
            {(ids) => <input {...ids} {...plain} name="host" placeholder={`${name}.localhost`} />}
          </FormField>
        </div>
        <div class="pair divided">
          <FormField label={t.name}>
            {(ids) => (
              <input
                {...ids}
                {...plain}
                name="name"
                placeholder={name}
                pattern="[a-z]([a-z0-9\-]*[a-z0-9])?"
                title={t.nameRule}
                onInput={({ currentTarget }) => setTyped([image, currentTarget.value])}
              />
            )}
          </FormField>
          <FormField label={t.namespace} hint={t.namespaceHint}>
            {(ids) => (
              <input
                {...ids}
                {...plain}
                name="namespace"
                required
                pattern="[a-z0-9]([a-z0-9\-]*[a-z0-9])?"
                title={t.nameRule}
                defaultValue={namespace.value || "default"}
              />
            )}
          </FormField>
          <FormField label={t.replicas}>
            {(ids) => <input {...ids} name="replicas" type="number" min={0} required defaultValue={1} />}
          </FormField>
          <FormField label={t.volumePath} hint={t.volumeHint}>
            {(ids) => <input {...ids} {...plain} name="volume" placeholder="/data" pattern="/[^:]+" />}
          </FormField>
        </div>
        <FormField label={t.variables} hint={t.variablesHint}>
          {(ids) => <textarea {...ids} {...plain} name="variables" rows={3} />}
        </FormField>
        <ErrorNotice error={error} />
        <div class="actions end">
          <Button look="primary" icon="deploy" isDisabled={isBusy}>
            {t.deploy}
          </Button>
        </div>
      </form>
    </Page>
  );
}

async function deploy(fields: Readonly<Record<string, string>>): Promise<void> {
  const application = applicationFromForm(fields);
  if ("error" in application) throw new Error(t.formErrors[application.error]);
  const pageRef = await composition.deployApplication(application, fields["namespace"]!.trim());
  navigateAfterSaving(formatRoute({ ...route.value, at: "", filter: "", pageRef }));
}
