/** Basic components shared by all pages. Their styles are in styles/components.css. */
import type { ComponentChildren, ComponentType } from "preact";
import { useEffect, useId, useRef, useState } from "preact/hooks";
import { parseTime } from "#api/index.ts";
import { approximateDuration } from "../../model/format.ts";
import type { StatusTone } from "../../model/summaries.ts";
import { pageRefForObjectRef, type ObjectLinkTarget } from "../state/discovery.ts";
import { showToast } from "../state/messages.ts";
import { replaceRoute, hrefOf, route, viewedTimeMs } from "../state/navigation.ts";
import { mayDo, type Permission } from "../state/permissions.ts";
import { describeError, language, t } from "../state/preferences.ts";
import { Icon, type IconName, statusToneIcons } from "./icon.tsx";

export interface ChildrenProps {
  readonly children?: ComponentChildren;
}

export interface PageProps extends ChildrenProps {
  readonly title: string;
  readonly above?: ComponentChildren;
  readonly beside?: ComponentChildren;
  readonly actions?: ComponentChildren;
  /** Makes the last child fill the rest of the window and scroll on its own. */
  readonly isFull?: boolean;
}

export function Page({ title, above, beside, actions, isFull, children }: PageProps) {
  useEffect(() => {
    document.title = `${title} · kubun`;
  }, [title]);
  return (
    <div class={isFull ? "page full" : "page"}>
      <div class="page-head">
        <div class="page-title">
          {above && <div class="above">{above}</div>}
          <h1>{title}</h1>
          {beside}
        </div>
        {actions && <div class="actions">{actions}</div>}
      </div>
      {children}
    </div>
  );
}

export function Card({
  title,
  aside,
  children,
}: ChildrenProps & { readonly title: string; readonly aside?: ComponentChildren }) {
  return (
    <section class="card">
      <div class="card-head">
        <h2>{title}</h2>
        {aside}
      </div>
      {children}
    </section>
  );
}

export interface ButtonProps extends ChildrenProps {
  readonly icon?: IconName;
  /** Accessible name of an icon-only button. */
  readonly label?: string;
  readonly look?: "primary" | "danger" | "quiet";
  readonly href?: string;
  /** Without `onClick` and `href`, the button submits its form. Presses are ignored until a returned promise settles. */
  readonly onClick?: () => unknown;
  readonly isPressed?: boolean;
  readonly isDisabled?: boolean;
  /** The button is shown only to a user who has this permission. */
  readonly needs?: Permission | undefined;
}

export function Button({ icon, label, look, href, onClick, isPressed, isDisabled, needs, children }: ButtonProps) {
  const isPending = useRef(false);
  if (needs && !mayDo(needs)) return null;
  const shared = { class: `button ${look ?? ""} ${children ? "" : "square"}`, "aria-label": label, title: label };
  const content = [icon && <Icon name={icon} />, children];
  if (href !== undefined)
    return (
      <a {...shared} href={href}>
        {content}
      </a>
    );
  const press = (event: MouseEvent) => {
    // The second click of a double click may land on the button that the first one has put there, such as Apply.
    const isRepeatable = isPressed !== undefined || (event.target as Element).closest("[data-repeatable]");
    if (isPending.current || (event.detail > 1 && !isRepeatable)) return event.preventDefault();
    const result = onClick?.();
    if (!(result instanceof Promise)) return;
    isPending.current = true;
    void result.finally(() => (isPending.current = false));
  };
  return (
    <button
      {...shared}
      type={onClick ? "button" : "submit"}
      onClick={press}
      onKeyDown={(event) => event.repeat && event.key === "Enter" && event.preventDefault()}
      aria-pressed={isPressed}
      disabled={isDisabled}
    >
      {content}
    </button>
  );
}

export function StatusBadge({ tone, children }: ChildrenProps & { readonly tone: StatusTone }) {
  return <span class={`status ${tone}`}>{children}</span>;
}

/** Shows a bar for a fraction between 0 and 1, next to its text. */
export function Meter({ share, children }: ChildrenProps & { readonly share: number }) {
  const percent = Number.isFinite(share) ? Math.min(100, share * 100) : 0;
  return (
    <span class="meter">
      <span class={`bar ${percent >= 90 ? "high" : ""}`}>
        <span style={{ width: `${percent}%` }} />
      </span>
      {children}
    </span>
  );
}

export const formatDateTime = (ms: number): string =>
  new Date(ms).toLocaleString(language.peek(), { dateStyle: "medium", timeStyle: "medium", hourCycle: "h23" });

/** Shows the time elapsed since `time`, which is RFC 3339 or milliseconds. `as` adds text around the duration. */
export function Age({
  time,
  as,
}: {
  readonly time: string | number | undefined;
  readonly as?: (age: string) => string;
}) {
  const ms = typeof time === "number" ? time : parseTime(time);
  if (ms === undefined) return null;
  const [count, unit] = approximateDuration(viewedTimeMs() - ms);
  const age = `${count}${t.units[unit]}`;
  // Format the tooltip on hover, because date formatting is slow and lists have many dates.
  const addTitle = ({ currentTarget }: Event) => ((currentTarget as HTMLElement).title = formatDateTime(ms));
  return (
    <time dateTime={new Date(ms).toISOString()} onPointerEnter={addTitle}>
      {as ? as(age) : age}
    </time>
  );
}

export function ObjectLink({ to, children = to.name }: ChildrenProps & { readonly to: ObjectLinkTarget }) {
  const pageRef = pageRefForObjectRef(to);
  return pageRef ? <a href={hrefOf(pageRef)}>{children}</a> : <span>{children}</span>;
}

export type DescriptionItem = readonly [name: string, value: ComponentChildren];

/** A description list. Entries without a value are omitted. */
export function DescriptionList({
  items,
  isRow,
}: {
  readonly items: readonly DescriptionItem[];
  readonly isRow?: boolean;
}) {
  const hasValue = ([, value]: DescriptionItem) =>
    Array.isArray(value) ? value.length > 0 : Boolean(value) || value === 0;
  return (
    <dl class={isRow ? "facts in-row" : "facts"}>
      {items.filter(hasValue).map(([name, value]) => (
        <div key={name}>
          <dt>{name}</dt>
          <dd>{value}</dd>
        </div>
      ))}
    </dl>
  );
}

export const chips = (texts: readonly string[]) => texts.map((text) => <span class="chip">{text}</span>);

export function Notice({ tone, children }: ChildrenProps & { readonly tone: StatusTone }) {
  return (
    <div class={`notice ${tone}`} role={tone === "bad" ? "alert" : "status"}>
      <Icon name={statusToneIcons[tone]} />
      <div>{children}</div>
    </div>
  );
}

export function ErrorNotice({ error }: { readonly error: unknown }) {
  return error ? <Notice tone="bad">{describeError(error)}</Notice> : null;
}

export function EmptyState({ children }: ChildrenProps) {
  return <div class="empty">{children}</div>;
}

export function Loading() {
  return (
    <div class="empty loading" role="status">
      {t.loading}
    </div>
  );
}

/** The filter input. Its text is stored in the URL, and the `/` key focuses it. */
export function FilterInput({
  label = t.filter,
  hint = t.filterHint,
}: {
  readonly label?: string;
  readonly hint?: string;
}) {
  return (
    <label class="filter">
      <Icon name="search" />
      <input
        type="search"
        data-filter
        aria-label={label}
        placeholder={label}
        title={hint}
        spellcheck={false}
        value={route.value.filter}
        onInput={({ currentTarget }) => replaceRoute({ filter: currentTarget.value })}
      />
    </label>
  );
}

export interface SelectProps<T> {
  readonly label: string;
  readonly value: T;
  readonly options: readonly (readonly [value: T, text: string])[];
  readonly onChange: (value: T) => void;
}

export function Select<T extends string | number>({ label, value, options, onChange }: SelectProps<T>) {
  return (
    <select
      aria-label={label}
      title={label}
      value={value}
      onChange={({ currentTarget }) => {
        const [chosen] = options[currentTarget.selectedIndex]!;
        // Only the next render shows the choice, because it may be refused.
        currentTarget.value = String(value);
        onChange(chosen);
      }}
    >
      {options.map(([each, text]) => (
        <option key={each} value={each}>
          {text}
        </option>
      ))}
    </select>
  );
}

interface FieldProps {
  readonly label: string;
  readonly hint?: string | undefined;
  /** Receives the attributes that associate the control with its label and hint. */
  readonly children: (attributes: { readonly id: string; readonly "aria-describedby"?: string }) => ComponentChildren;
}

export function FormField({ label, hint, children }: FieldProps) {
  const id = useId();
  return (
    <div class="field">
      <label for={id}>{label}</label>
      {children({ id, ...(hint ? { "aria-describedby": `${id}-hint` } : {}) })}
      {hint && <p id={`${id}-hint`}>{hint}</p>}
    </div>
  );
}

export function CopyableCommand({ text }: { readonly text: string }) {
  const [isCopied, setCopied] = useState(false);
  const copy = () =>
    navigator.clipboard.writeText(text).then(
      () => setCopied(true),
      (error: unknown) => showToast(describeError(error), "bad"),
    );
  return (
    <span class="command">
      <code>{text}</code>
      <Button look="quiet" icon={isCopied ? "check" : "copy"} label={isCopied ? t.copied : t.copy} onClick={copy} />
    </span>
  );
}

/** Returns a component whose code is loaded when it is first rendered. */
export function lazy<Props extends object>(load: () => Promise<ComponentType<Props>>): ComponentType<Props> {
  let Loaded: ComponentType<Props> | undefined;
  return (props) => {
    const [outcome, setOutcome] = useState<"loaded" | "failed" | undefined>(undefined);
    useEffect(() => {
      const show = (component: ComponentType<Props>) => {
        Loaded = component;
        setOutcome("loaded");
      };
      if (!Loaded) load().then(show, () => setOutcome("failed"));
    }, []);
    if (Loaded) return <Loaded {...props} />;
    return outcome === "failed" ? <Notice tone="bad">{t.partMissing}</Notice> : <Loading />;
  };
}
