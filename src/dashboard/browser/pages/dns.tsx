/** The page that lists the cluster's custom DNS entries. */
import { useMemo } from "preact/hooks";
import type { DNSConfig } from "#api/index.ts";
import { Card, CopyableCommand, ObjectLink, Page } from "../components/basics.tsx";
import { type Column, Table } from "../components/table.tsx";
import { useList } from "../state/lists.ts";
import { t } from "../state/preferences.ts";

interface Entry {
  readonly type: keyof typeof t.dnsEntryTypes;
  readonly name: string;
  readonly targets: readonly string[];
}

const entriesOf = ({ spec: { forward = [], hosts = [], rewrites = [] } }: DNSConfig): readonly Entry[] => [
  ...forward.map(({ zone, servers }): Entry => ({ type: "forward", name: zone, targets: servers })),
  ...hosts.map(({ name, addresses }): Entry => ({ type: "hosts", name, targets: addresses })),
  ...rewrites.map(({ from, to }): Entry => ({ type: "rewrites", name: from, targets: [to] })),
];

const columnsOfEntries = (): readonly Column<Entry>[] => [
  { title: t.name, width: 2, isEssential: true, value: ({ name }) => name },
  { title: t.type, width: 170, value: ({ type }) => t.dnsEntryTypes[type] },
  { title: t.dnsTarget, width: 3, isEssential: true, value: ({ targets }) => targets.join(", ") },
];

export function DnsPage() {
  const configs = useList<DNSConfig>("/apis/kubun.dev/v1alpha1/dnsconfigs");
  const columns = useMemo(columnsOfEntries, []);
  const rows = useMemo(() => configs.items.flatMap(entriesOf), [configs]);
  const links = configs.items.map(({ metadata }) => (
    <ObjectLink to={{ kind: "DNSConfig", apiVersion: "kubun.dev/v1alpha1", name: metadata.name }} />
  ));
  return (
    <Page title="DNS">
      <Card title={t.dnsEntries} aside={links}>
        <Table
          label={t.dnsEntries}
          columns={columns}
          rows={rows}
          keyOf={({ type, name }) => `${type} ${name}`}
          state={configs}
          empty={
            <>
              {t.noDnsEntries} <CopyableCommand text="kubectl explain dnsconfig.spec" />
            </>
          }
        />
      </Card>
    </Page>
  );
}
