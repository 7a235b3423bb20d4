import { Page } from "#dashboard/browser/components/index.ts";
import { t } from "#dashboard/browser/state/index.ts";
import { NewProject } from "#features/compose/ui/editor.tsx";
import { applicationHref } from "./shared.tsx";

export function PasteComposePage() {
  return (
    <Page title={t.pasteCompose}>
      <NewProject
        hrefOf={({ project, namespace }) => applicationHref({ origin: "compose", namespace, name: project })}
      />
    </Page>
  );
}
