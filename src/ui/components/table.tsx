/** A table that shows one page of its rows, so that its cost does not depend on the size of the cluster. */
import type { ComponentChildren, JSX } from "preact";
import { useState } from "preact/hooks";
import { count, serverText } from "../model/text.ts";
import { Hint } from "./layout.tsx";

export interface Column<Row> {
  readonly title: string;
  readonly cell: (row: Row) => ComponentChildren;
  /** A second line in small print, if there is one. */
  readonly note?: (row: Row) => string | null | undefined;
  /** `end` is for buttons, and its title is only read aloud. `text` gets a line of its own on a narrow screen. */
  readonly kind?: "end" | "text";
}

interface TableProps<Row> {
  readonly label: string;
  readonly rows: readonly Row[];
  readonly columns: readonly (Column<Row> | false)[];
  readonly keyOf: (row: Row) => string;
  /** The text that the filter searches. Without it there is no filter. */
  readonly textOf?: ((row: Row) => string) | false | undefined;
  /** Shown instead of a table without rows. */
  readonly empty?: JSX.Element;
}

const pageRows = 50;

export function Table<Row>({
  label,
  rows,
  columns: given,
  keyOf,
  textOf,
  empty,
}: TableProps<Row>): JSX.Element | null {
  const [filter, setFilter] = useState("");
  const [wantedPage, setPage] = useState(0);
  if (rows.length === 0) return empty ?? null;
  const columns = given.filter((column) => column !== false);
  const needle = filter.trim().toLowerCase();
  const matches = textOf && needle ? rows.filter((row) => textOf(row).toLowerCase().includes(needle)) : rows;
  const lastPage = Math.max(0, Math.ceil(matches.length / pageRows) - 1);
  const page = Math.min(wantedPage, lastPage);
  const shown = matches.slice(page * pageRows, (page + 1) * pageRows);
  return (
    <>
      {textOf && (
        <div class="toolbar">
          <input
            type="search"
            aria-label={`Filter ${label}`}
            placeholder={`Filter ${label}`}
            value={filter}
            onInput={({ currentTarget }) => {
              setFilter(currentTarget.value);
              setPage(0);
            }}
          />
          <span class="muted">
            {count(matches.length)} of {count(rows.length)}
          </span>
        </div>
      )}
      {shown.length === 0 ? (
        <Hint title="Nothing matches the filter" />
      ) : (
        <div class="table">
          <table aria-label={label}>
            <thead>
              <tr>
                {columns.map(({ title, kind }) => (
                  <th key={title} class={kind}>
                    {kind === "end" ? <span class="unseen">{title}</span> : title}
                  </th>
                ))}
              </tr>
            </thead>
            <tbody>
              {shown.map((row) => (
                <tr key={keyOf(row)}>
                  {columns.map(({ title, kind, cell, note }) => (
                    <td key={title} class={kind} data-title={title}>
                      {cell(row)}
                      {note?.(row) && <small>{serverText(note(row)!)}</small>}
                    </td>
                  ))}
                </tr>
              ))}
            </tbody>
          </table>
        </div>
      )}
      {lastPage > 0 && (
        <div class="toolbar pager">
          <span class="muted">
            Page {page + 1} of {count(lastPage + 1)}
          </span>
          <div class="actions">
            <button type="button" disabled={page === 0} onClick={() => setPage(page - 1)}>
              Previous
            </button>
            <button type="button" disabled={page === lastPage} onClick={() => setPage(page + 1)}>
              Next
            </button>
          </div>
        </div>
      )}
    </>
  );
}
