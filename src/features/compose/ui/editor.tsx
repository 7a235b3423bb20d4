/** The form that deploys a pasted Compose file, like `agent compose up --wait`. An update shows a diff first. */
import { useEffect, useLayoutEffect, useRef, useState } from "preact/hooks";
import {
  Button,
  ErrorNotice,
  FormField,
  lazy,
  Loading,
  Notice,
  useAsyncAction,
} from "#dashboard/browser/components/index.ts";
import { navigationGuard, t, useAsyncResult } from "#dashboard/browser/state/index.ts";
import type { Risk } from "#features/releases/api/index.ts";
import { loadCompose } from "./load-engine.ts";
import type { OpenedProject, ProjectRef, ComposeDeployPlan } from "./pasted-project.ts";
import type { ComposeSource } from "./stored-file.ts";

const Difference = lazy(async () => (await import("#dashboard/browser/editor/index.ts")).DiffView);

/** `hrefOf` returns the URL of a deployed project's page. */
export function NewProject({ hrefOf }: Required<Pick<EditorProps, "hrefOf">>) {
  return <Editor hrefOf={hrefOf} />;
}

export function StoredProject(projectRef: ProjectRef) {
  const { value, error } = useAsyncResult(`${projectRef.namespace}/${projectRef.project}`, () => open(projectRef));
  if (value) return <Editor projectRef={projectRef} opened={value} />;
  return error ? <ErrorNotice error={error} /> : <Loading />;
}

async function open(projectRef: ProjectRef): Promise<OpenedProject> {
  const { openProject, handleOf } = await loadCompose();
  return openProject(handleOf(projectRef));
}

interface EditorProps {
  /** Absent for a new project, whose name the user chooses. */
  readonly projectRef?: ProjectRef;
  readonly opened?: OpenedProject;
  readonly hrefOf?: (projectRef: ProjectRef) => string;
}

interface Line {
  readonly tone: "good" | "busy" | "idle";
  readonly text: string;
  readonly href?: string | undefined;
}

const blank: ComposeSource = { file: "", variables: "" };
const plain = { spellcheck: false, autocapitalize: "off", autocomplete: "off" } as const;

function Editor({ projectRef, hrefOf, ...props }: EditorProps) {
  const [opened, setOpened] = useState(props.opened);
  const [source, setSource] = useState<ComposeSource>(opened?.stored ?? blank);
  const [name, setName] = useState(opened?.stored?.name ?? projectRef?.project ?? "");
  const [plan, setPlan] = useState<ComposeDeployPlan | undefined>(undefined);
  const [lines, setLines] = useState<readonly Line[]>([]);
  const { run, isBusy, error } = useAsyncAction();
  const hasChanges = textOf(source) !== textOf(opened?.stored ?? blank);
  useLeaveWarning(isBusy || (projectRef !== undefined && hasChanges));

  const show = (line: Line) => setLines((earlier) => [...earlier, line]);
  const warn = (text: string) => show({ tone: "busy", text });
  const report = (subject: string, text: string) => show({ tone: "idle", text: `${subject}: ${text}` });
  const deploy = async (planned: ComposeDeployPlan, removesOrphans: boolean) => {
    setPlan(undefined);
    try {
      await planned.deploy({ removesOrphans });
      show({ tone: "good", text: t.composeRuns(planned.projectRef.project), href: hrefOf?.(planned.projectRef) });
    } finally {
      if (projectRef) setOpened(await open(projectRef));
    }
  };
  const review = async () => {
    setLines([]);
    const { planDeployment, handleOf } = await loadCompose();
    const pasted = {
      file: source.file,
      variables: source.variables,
      name: name.trim(),
      namespace: projectRef?.namespace,
    };
    const planned = await planDeployment(pasted, (each) => handleOf({ ...each, report, warn }));
    planned.warnings.forEach(warn);
    if (planned.isNew && planned.risks.warn.length === 0) await deploy(planned, false);
    else setPlan(planned);
  };
  const submit = (event: Event) => {
    event.preventDefault();
    run(review);
  };

  const previous = opened?.stored?.previous;
  const state = plan ?? opened;
  return (
    <>
      <Outcome lines={lines} error={error} isBusy={isBusy} isReviewing={plan !== undefined} />
      {state?.hasDrifted && <Notice tone="busy">{t.composeDrifted}</Notice>}
      {state && !state.stored && <Notice tone="idle">{t.composeNotStored}</Notice>}
      {plan && (
        <Review
          plan={plan}
          source={source}
          onApply={(removesOrphans) => run(() => deploy(plan, removesOrphans))}
          onCancel={() => setPlan(undefined)}
        />
      )}
      <form class="card form" onSubmit={submit} hidden={plan !== undefined}>
        <FormField label={t.composeFile} hint={t.composeFileHint}>
          {(ids) => (
            <textarea
              {...ids}
              {...plain}
              required
              rows={Math.min(Math.max(source.file.split("\n").length, 14), 40)}
              wrap="off"
              placeholder="services:"
              value={source.file}
              onInput={({ currentTarget }) => setSource({ ...source, file: currentTarget.value })}
            />
          )}
        </FormField>
        <div class="pair">
          <FormField label={t.variables} hint={t.composeVariablesHint}>
            {(ids) => (
              <textarea
                {...ids}
                {...plain}
                rows={3}
                value={source.variables}
                onInput={({ currentTarget }) => setSource({ ...source, variables: currentTarget.value })}
              />
            )}
          </FormField>
          {!projectRef && (
            <FormField label={t.composeName} hint={t.composeNameHint}>
              {(ids) => (
                <input
                  {...ids}
                  {...plain}
                  placeholder="shop"
                  onInput={({ currentTarget }) => setName(currentTarget.value)}
                />
              )}
            </FormField>
          )}
        </div>
        <div class="actions end">
          {previous && (
            <Button icon="rollback" isDisabled={isBusy} onClick={() => setSource(previous)}>
              {t.composePrevious}
            </Button>
          )}
          <Button look="primary" icon={projectRef ? "check" : "deploy"} isDisabled={isBusy}>
            {projectRef ? t.review : t.deploy}
          </Button>
        </div>
      </form>
    </>
  );
}

const textOf = ({ file, variables }: ComposeSource): string =>
  variables === "" ? file : `${file}\n# .env\n${variables}`;

function useLeaveWarning(isNeeded: boolean): void {
  useEffect(() => {
    navigationGuard.value = isNeeded ? () => confirm(t.discardPrompt) : undefined;
    return () => {
      navigationGuard.value = undefined;
    };
  }, [isNeeded]);
}

interface ReviewProps {
  readonly plan: ComposeDeployPlan;
  readonly source: ComposeSource;
  readonly onApply: (removesOrphans: boolean) => void;
  readonly onCancel: () => void;
}

function Review({ plan: { stored, orphans, risks }, source, onApply, onCancel }: ReviewProps) {
  const [removesOrphans, setRemovesOrphans] = useState(false);
  const [confirmed, setConfirmed] = useState<readonly Risk[]>([]);
  const shown = risks[removesOrphans ? "remove" : "warn"];
  const isConfirmed = shown.every((risk) => confirmed.includes(risk));
  const toggle = (risk: Risk) =>
    setConfirmed(confirmed.includes(risk) ? confirmed.filter((each) => each !== risk) : [...confirmed, risk]);
  const bar = useRef<HTMLDivElement>(null);
  useLayoutEffect(() => bar.current!.querySelector<HTMLElement>(isConfirmed ? ".primary" : "input")!.focus(), []);
  return (
    <>
      <div class="actions" ref={bar}>
        <Button look="primary" icon="check" isDisabled={!isConfirmed} onClick={() => onApply(removesOrphans)}>
          {t.apply}
        </Button>
        <Button onClick={onCancel}>{t.keepEditing}</Button>
        {shown.map((risk) => (
          <label class="actions">
            <input type="checkbox" checked={confirmed.includes(risk)} onChange={() => toggle(risk)} />
            {t.risks[risk.type](risk.name, risk.items)}
          </label>
        ))}
        {orphans.length > 0 && (
          <label class="actions">
            <input type="checkbox" checked={removesOrphans} onChange={() => setRemovesOrphans(!removesOrphans)} />
            {t.composeRemoveOrphans(orphans.join(", "))}
          </label>
        )}
      </div>
      <div class="filling tall">
        <Difference before={textOf(stored ?? blank)} after={textOf(source)} />
      </div>
    </>
  );
}

interface OutcomeProps {
  readonly lines: readonly Line[];
  readonly error: unknown;
  readonly isBusy: boolean;
  readonly isReviewing: boolean;
}

/** Scrolls into view, because the button that starts the work may be a screen further down. */
function Outcome({ lines, error, isBusy, isReviewing }: OutcomeProps) {
  const holder = useRef<HTMLDivElement>(null);
  useLayoutEffect(() => {
    if (isBusy || isReviewing || error || lines.length > 0) holder.current!.closest("main")!.scrollTo(0, 0);
  }, [isBusy]);
  const { idle: steps = [], busy: warnings = [], good = [] } = Object.groupBy(lines, ({ tone }) => tone);
  return (
    <div class="outcome" ref={holder}>
      {error instanceof Error && ["ComposeError", "ReleaseError"].includes(error.name) ? (
        error.message.split("\n").map((text) => <Notice tone="bad">{text}</Notice>)
      ) : (
        <ErrorNotice error={error} />
      )}
      {[...good, ...warnings].map(({ tone, text, href }) => (
        <Notice tone={tone}>
          <p>
            {text} {href && <a href={href}>{t.composeOpen}</a>}
          </p>
        </Notice>
      ))}
      {isBusy && <Notice tone="idle">{[t.composeWorking, ...steps.map(({ text }) => text)].join(" · ")}</Notice>}
    </div>
  );
}
