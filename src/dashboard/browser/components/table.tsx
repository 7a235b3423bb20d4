/** The table behind all lists. It is sortable, virtualized, and a single tab stop. */
import { Component, type ComponentChildren } from "preact";
import { useLayoutEffect, useMemo, useRef, useState } from "preact/hooks";
import { sortedBy, type SortValue } from "../../model/filter.ts";
import type { ListState } from "../../model/live-list.ts";
import { t } from "../state/preferences.ts";
import { Button, type ChildrenProps, DescriptionList, EmptyState, ErrorNotice, Loading } from "./basics.tsx";
import { Modal } from "./dialogs.tsx";
import { Icon } from "./icon.tsx";
import { useVirtualScroll } from "./window.ts";

export interface Column<T> {
  readonly title: string;
  /** Used for sorting, and as the cell content unless `cell` is set. */
  readonly value?: (row: T) => SortValue;
  readonly cell?: (row: T) => ComponentChildren;
  /** A value below 20 is a share of the remaining width. A larger value is a width in pixels. */
  readonly width: number;
  /** Phones show only the essential columns. */
  readonly isEssential?: boolean;
  /** Sorts the largest value first by default. */
  readonly isDescending?: boolean;
}

export interface TableProps<T> {
  readonly label: string;
  /** A row is re-rendered when its object or this array changes. */
  readonly columns: readonly Column<T>[];
  readonly rows: readonly T[];
  readonly keyOf: (row: T) => string;
  /** Makes the first cell a link. */
  readonly hrefOf?: (row: T) => string | undefined;
  /** Returns the buttons for the hovered or focused row, which its details show too. */
  readonly actionsOf?: ((row: T) => ComponentChildren) | undefined;
  /** Index of the initial sort column. Defaults to 0. */
  readonly sortBy?: number;
  readonly state?: Omit<ListState<unknown>, "items">;
  readonly empty?: ComponentChildren;
}

/** Must equal `--row` in tokens.css. */
const rowHeight = 40;
const freeWidthMin = 46;

export function Table<T>({ label, columns, rows, keyOf, hrefOf, actionsOf, sortBy = 0, state, empty }: TableProps<T>) {
  const [order, setOrder] = useState({ title: columns[sortBy]?.title, isReversed: false });
  const sorting = columns.find(({ title }) => title === order.title) ?? columns[sortBy];
  const isDescending = Boolean(sorting?.isDescending) !== order.isReversed;
  const sorted = useMemo(
    () => (sorting?.value ? sortedBy(rows, sorting.value, isDescending) : rows),
    [rows, sorting, isDescending],
  );
  const { scroller, first, end } = useVirtualScroll(sorted.length, rowHeight);
  const keys = useRowKeys(scroller, sorted.length);
  const active = keys.active >= first && keys.active < end ? keys.active : first;
  const [openedKey, setOpenedKey] = useState<string | undefined>(undefined);
  const opened = openedKey === undefined ? undefined : rows.find((row) => keyOf(row) === openedKey);
  const sortOn = (title: string) => setOrder({ title, isReversed: title === sorting?.title && !order.isReversed });
  return (
    <div class="table" ref={scroller} style={widthsOf(columns)} onKeyDown={keys.onKeyDown} onFocusIn={keys.onFocus}>
      <div
        role="table"
        aria-label={label}
        aria-rowcount={sorted.length + 1}
        aria-busy={state?.isComplete === false && !state.error}
      >
        <div role="row" class="row head" aria-rowindex={1}>
          {columns.map((column) => (
            <div
              role="columnheader"
              class={classOf(column)}
              aria-sort={column !== sorting ? undefined : isDescending ? "descending" : "ascending"}
            >
              {column.value ? (
                <button type="button" onClick={() => sortOn(column.title)}>
                  {column.title}
                  {column === sorting && <Icon name={isDescending ? "down" : "up"} />}
                </button>
              ) : (
                column.title
              )}
            </div>
          ))}
          <div role="columnheader" class="row-end">
            <span class="hidden">{t.details}</span>
          </div>
        </div>
        {sorted.length > 0 && (
          <div role="rowgroup" class="rows" style={{ height: `${sorted.length * rowHeight}px` }}>
            {sorted.slice(first, end).map((row, at) => (
              <Row
                key={keyOf(row)}
                row={row}
                columns={columns}
                actionsOf={actionsOf}
                href={hrefOf?.(row)}
                index={first + at}
                isActive={first + at === active}
                onOpen={() => setOpenedKey(keyOf(row))}
              />
            ))}
          </div>
        )}
      </div>
      {sorted.length === 0 &&
        (state?.error ? (
          <ErrorNotice error={state.error} />
        ) : state?.isComplete === false ? (
          <Loading />
        ) : (
          <EmptyState>{empty ?? t.nothingHere}</EmptyState>
        ))}
      {opened && (
        <RowDetails row={opened} columns={columns} onClose={() => setOpenedKey(undefined)}>
          {actionsOf?.(opened)}
        </RowDetails>
      )}
    </div>
  );
}

interface RowDetailsProps<T> extends ChildrenProps {
  readonly row: T;
  readonly columns: readonly Column<T>[];
  readonly onClose: () => void;
}

/** Shows all columns in full, and the actions with their names, for screens without hover or without room. */
function RowDetails<T>({ row, columns, onClose, children }: RowDetailsProps<T>) {
  return (
    <Modal label={t.details} onClose={onClose}>
      <div
        class="row-details"
        onClick={({ target, detail }) => detail < 2 && (target as Element).closest("a, button") && onClose()}
      >
        <DescriptionList items={columns.map(({ title, cell, value }) => [title, (cell ?? value)?.(row)])} />
        <div class="actions">
          {children}
          <Button onClick={onClose}>{t.close}</Button>
        </div>
      </div>
    </Modal>
  );
}

const classOf = ({ isEssential }: Column<never>) => (isEssential ? "cell" : "cell minor");

function widthsOf(columns: readonly Column<never>[]) {
  const track = ({ width }: Column<never>) => (width < 20 ? `minmax(0, ${width}fr)` : `${width}px`);
  const least = columns.reduce((sum, { width }) => sum + (width < 20 ? width * freeWidthMin : width), 0);
  return {
    "--columns": columns.map(track).join(" "),
    "--essential-columns": columns
      .filter(({ isEssential }) => isEssential)
      .map(track)
      .join(" "),
    "--least-width": `${least}px`,
  };
}

interface RowProps<T> {
  readonly row: T;
  readonly columns: readonly Column<T>[];
  readonly href: string | undefined;
  readonly actionsOf: TableProps<T>["actionsOf"];
  readonly index: number;
  readonly isActive: boolean;
  readonly onOpen: () => void;
}

interface RowState {
  readonly isPointed?: boolean;
  readonly hasFocus?: boolean;
}

class Row<T> extends Component<RowProps<T>, RowState> {
  override shouldComponentUpdate(next: RowProps<T>, { isPointed, hasFocus }: RowState): boolean {
    const hasChanged = (["row", "columns", "href", "index", "isActive"] as const).some(
      (name) => next[name] !== this.props[name],
    );
    return hasChanged || isPointed !== this.state.isPointed || hasFocus !== this.state.hasFocus;
  }

  readonly handlers = {
    // Clicking anywhere in the row follows its link, but text can still be selected.
    onClick: ({ target, currentTarget }: MouseEvent) => {
      if ((target as Element).closest("a, button, .row-actions") || !getSelection()?.isCollapsed) return;
      (currentTarget as Element).querySelector<HTMLElement>(".row-link")?.click();
    },
    onPointerEnter: ({ pointerType }: PointerEvent) => this.setState({ isPointed: pointerType === "mouse" }),
    onPointerLeave: () => this.setState({ isPointed: false }),
    onFocusIn: ({ target }: FocusEvent) => this.setState({ hasFocus: (target as Element).matches(":focus-visible") }),
    onFocusOut: ({ currentTarget, relatedTarget }: FocusEvent) => {
      // A dialog returns focus to the button that opened it, so that button must stay mounted.
      const next = relatedTarget as Element | null;
      if (!(currentTarget as Element).contains(next) && !next?.closest("dialog")) this.setState({ hasFocus: false });
    },
  };

  override render({ row, columns, href, actionsOf, index, isActive, onOpen }: RowProps<T>) {
    const actions = (this.state.isPointed || this.state.hasFocus) && actionsOf?.(row);
    return (
      <div
        role="row"
        class="row"
        aria-rowindex={index + 2}
        style={{ top: `${index * rowHeight}px` }}
        {...this.handlers}
      >
        {columns.map((column, at) => {
          const content = (column.cell ?? column.value)?.(row);
          return (
            <div role="cell" class={classOf(column)} title={typeof content === "string" ? content : undefined}>
              {at === 0 && href ? (
                <a class="row-link" href={href} tabIndex={isActive ? 0 : -1}>
                  {content}
                </a>
              ) : (
                content
              )}
            </div>
          );
        })}
        <div role="cell" class="row-end">
          {actions && <span class="row-actions">{actions}</span>}
          <button
            type="button"
            class="button quiet square row-more"
            aria-label={t.details}
            title={t.details}
            tabIndex={isActive ? 0 : -1}
            onClick={onOpen}
          >
            <Icon name="more" />
          </button>
        </div>
      </div>
    );
  }
}

/** A row without a visible link is focused on its last button. */
const rowAnchor = ":is(.row-link, .row-more)";

/** Arrow keys, Page Up, Page Down, Home and End move focus between rows, including rows that are not rendered yet. */
function useRowKeys(scroller: { readonly current: HTMLElement | null }, count: number) {
  const [active, setActive] = useState(0);
  const wanted = useRef<number | undefined>(undefined);
  const focusWanted = () => {
    if (wanted.current === undefined) return;
    const anchors = scroller.current!.querySelectorAll<HTMLElement>(
      `[aria-rowindex="${wanted.current + 2}"] ${rowAnchor}`,
    );
    const link = [...anchors].find(({ offsetParent }) => offsetParent);
    if (link) wanted.current = undefined;
    link?.focus({ preventScroll: true });
  };
  useLayoutEffect(focusWanted);
  const indexOf = ({ target }: Event) => Number((target as Element).closest("[aria-rowindex]")?.ariaRowIndex) - 2;
  const onKeyDown = (event: KeyboardEvent) => {
    const element = scroller.current!;
    const page = Math.floor(element.clientHeight / rowHeight) - 1;
    const move = { ArrowDown: 1, ArrowUp: -1, PageDown: page, PageUp: -page, End: count, Home: -count }[event.key];
    if (move === undefined || !(event.target as Element).matches(rowAnchor)) return;
    event.preventDefault();
    const index = (wanted.current = Math.max(0, Math.min(count - 1, indexOf(event) + move)));
    const lowest = (index + 2) * rowHeight - element.clientHeight;
    element.scrollTop = Math.max(lowest, Math.min(element.scrollTop, index * rowHeight));
    focusWanted();
  };
  return { active, onKeyDown, onFocus: (event: Event) => indexOf(event) >= 0 && setActive(indexOf(event)) };
}
