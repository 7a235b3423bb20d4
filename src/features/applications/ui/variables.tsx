/** The stored variables of a Compose project. Their values are never displayed. */
import { useState } from "preact/hooks";
import { Button, Card, ErrorNotice, showConfirmation } from "#dashboard/browser/components/index.ts";
import { isReason } from "#api/index.ts";
import { t, useAsyncResult } from "#dashboard/browser/state/index.ts";
import { loadReleaseOperations } from "./load-engine.ts";
import { type ApplicationId, applicationKey } from "./model/applications.ts";

export function StoredVariables({ id }: { readonly id: ApplicationId }) {
  const [edits, setEdits] = useState(0);
  const { value: names, error } = useAsyncResult(`${applicationKey(id)} ${edits}`, async () =>
    Object.keys(await (await loadReleaseOperations(id)).readVariables()).sort(),
  );
  if (names === undefined) return isReason(error, "Forbidden") ? null : <ErrorNotice error={error} />;

  const change = async (name: string, value: string | null) => {
    await (await loadReleaseOperations(id)).changeVariables({ [name]: value });
    setEdits((count) => count + 1);
    return t.variableStored(name);
  };
  const set = (known?: string) =>
    showConfirmation({
      title: known ?? t.addVariable,
      text: t.storedVariablesHint,
      verb: t.storeVariable,
      fields: [
        ...(known ? [] : [{ name: "variable", label: t.name, value: "" }]),
        { name: "value", label: t.variableValue, value: "" },
      ],
      act: ({ variable = "", value = "" }) => change(known ?? variable, value),
    });
  const remove = (name: string) =>
    showConfirmation({ title: t.removePrompt(name), verb: t.remove, isDangerous: true, act: () => change(name, null) });
  return (
    <Card title={t.storedVariables}>
      <ul class="entries">
        {names.map((name) => (
          <li key={name} aria-label={name}>
            <div>
              <code>{name}</code>
            </div>
            <Button look="quiet" icon="yaml" label={`${t.changeVariable}: ${name}`} onClick={() => set(name)} />
            <Button look="quiet" icon="delete" label={`${t.remove}: ${name}`} onClick={() => remove(name)} />
          </li>
        ))}
      </ul>
      <div class="card-foot actions">
        <Button onClick={() => set()}>{t.addVariable}</Button>
        {t.storedVariablesHint}
      </div>
    </Card>
  );
}
