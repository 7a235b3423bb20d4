/** The form that deploys a pasted Compose file, like `agent compose up --wait`. An update is reviewed first. */
import { useEffect, useLayoutEffect, useRef, useState } from "preact/hooks";
import {
  Button,
  Card,
  ErrorNotice,
  FormField,
  lazy,
  Loading,
  Notice,
  Page,
  useAsyncAction,
} from "#dashboard/browser/components/index.ts";
import { t, useAsyncResult, useUnsavedWork } from "#dashboard/browser/state/index.ts";
import type { Risk } from "#features/releases/api/index.ts";
import type { ComposeDeployPlan, ComposeSource, OpenedProject, ProjectRef } from "#features/compose/ui/index.ts";
import { trackOperation } from "./actions.tsx";
import { loadCompose } from "./load-engine.ts";
import { Changes } from "./releases.tsx";
import { applicationHref } from "./shared.tsx";

const Difference = lazy(async () => (await import("#dashboard/browser/editor/index.ts")).DiffView);

export function PasteComposePage() {
  return (
    <Page title={t.pasteCompose}>
      <Editor />
    </Page>
  );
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
}

interface Line {
  readonly tone: "good" | "busy" | "idle";
  readonly text: string;
  readonly link?: readonly [label: string, href: string] | undefined;
}

const blank: ComposeSource = { file: "", variables: "" };
const plain = { spellcheck: false, autocapitalize: "off", autocomplete: "off" } as const;

function Editor({ projectRef, ...props }: EditorProps) {
  const [opened, setOpened] = useState(props.opened);
  const [source, setSource] = useState<ComposeSource>(opened?.stored ?? blank);
  const [name, setName] = useState(opened?.stored?.name ?? projectRef?.project ?? "");
  const [plan, setPlan] = useState<ComposeDeployPlan | undefined>(undefined);
  const [lines, setLines] = useState<readonly Line[]>([]);
  const { run, isBusy, error } = useAsyncAction();
  /** The text that the cluster has, or is deploying. */
  const [submitted, setSubmitted] = useState<ComposeSource | undefined>(undefined);
  useUnsavedWork(textOf(source) !== textOf(submitted ?? opened?.stored ?? blank));
  const onLeave = useRef<(() => void) | undefined>(undefined);
  useEffect(() => () => onLeave.current?.(), []);

  const show = (line: Line) => setLines((earlier) => [...earlier, line]);
  const warn = (text: string) => show({ tone: "busy", text });
  const report = (subject: string, text: string) => show({ tone: "idle", text: `${subject}: ${text}` });
  const deploy = async (planned: ComposeDeployPlan, removesOrphans: boolean) => {
    setPlan(undefined);
    const { project, namespace } = planned.projectRef;
    const id = { origin: "compose", namespace, name: project } as const;
    const started: Line = {
      tone: "idle",
      text: t.releaseStarted(project),
      link: [t.releases, applicationHref(id, "history")],
    };
    const onSubmit = () => {
      setSubmitted(source);
      show(started);
    };
    const work = planned.deploy({ removesOrphans, onSubmit });
    onLeave.current = () => trackOperation(id, "deploy", project, work);
    try {
      await work;
      show({
        tone: "good",
        text: t.composeRuns(project),
        link: projectRef ? undefined : [t.composeOpen, applicationHref(id)],
      });
    } catch (failure) {
      setSubmitted(undefined);
      throw failure;
    } finally {
      onLeave.current = undefined;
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
    if (planned.isNew && planned.previews.warn.risks.length + planned.overrides.length === 0)
      await deploy(planned, false);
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
      {plan && !plan.isNew && !projectRef && (
        <Notice tone="busy">{t.composeUpdates(plan.projectRef.project, plan.projectRef.namespace)}</Notice>
      )}
      {state && !state.stored && !plan?.isNew && <Notice tone="idle">{t.composeNotStored}</Notice>}
      {plan && (
        <Review
          plan={plan}
          source={source}
          onApply={(removesOrphans) => run(() => deploy(plan, removesOrphans))}
          onCancel={() => setPlan(undefined)}
        />
      )}
      <form class="card form" data-tracked onSubmit={submit} hidden={plan !== undefined}>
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

interface ReviewProps {
  readonly plan: ComposeDeployPlan;
  readonly source: ComposeSource;
  readonly onApply: (removesOrphans: boolean) => void;
  readonly onCancel: () => void;
}

function Review({ plan: { stored, orphans, previews, overrides }, source, onApply, onCancel }: ReviewProps) {
  const [removesOrphans, setRemovesOrphans] = useState(false);
  const [confirmed, setConfirmed] = useState<readonly Risk[]>([]);
  const { risks: shown, changes, restarts, starts, edits } = previews[removesOrphans ? "remove" : "warn"];
  const facts = [
    [t.composeRestarts, restarts],
    [t.composeStarts, starts],
    [t.composeReverts, edits.map(({ kind, name }) => `${kind}/${name}`)],
    [t.composeOverrides, overrides],
  ] as const;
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
      <Card title={t.composeEffect}>
        <div class="form effect">
          {facts.map(([describe, names]) => names.length > 0 && <p>{describe(names.join(", "))}</p>)}
          {(changes.length > 0 || restarts.length + starts.length === 0) && <Changes changes={changes} />}
        </div>
      </Card>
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
  const { idle = [], busy: warnings = [], good = [] } = Object.groupBy(lines, ({ tone }) => tone);
  const started = idle.find(({ link }) => link);
  const progress = [...(started ? [] : [t.composeWorking]), ...idle.flatMap(({ text, link }) => (link ? [] : text))];
  return (
    <div class="outcome" ref={holder}>
      {error instanceof Error && ["ComposeError", "ReleaseError"].includes(error.name) ? (
        error.message.split("\n").map((text) => <Notice tone="bad">{text}</Notice>)
      ) : (
        <ErrorNotice error={error} />
      )}
      {[...good, ...(isBusy && started ? [started] : []), ...warnings].map(({ tone, text, link }) => (
        <Notice tone={tone}>
          <p>
            {text} {link && <a href={link[1]}>{link[0]}</a>}
          </p>
        </Notice>
      ))}
      {isBusy && progress.length > 0 && <Notice tone="idle">{progress.join(" · ")}</Notice>}
    </div>
  );
}
