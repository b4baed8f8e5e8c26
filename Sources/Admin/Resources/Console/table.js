// Tables, and tables that load their rows from the API page by page.

import { get } from "./api.js";
import { el, fill } from "./dom.js";
import { button } from "./forms.js";
import { count } from "./format.js";
import { empty, errorNotice, muted, row, stack } from "./widgets.js";

const pageSize = 50;
/** A search may return empty pages. This many are requested before the user is asked to go on. */
const requestsPerPageMax = 20;

/**
 * @template Item
 * @param {Column<Item>[]} columns
 * @param {Item} item
 */
export function tableRow(columns, item) {
  return el("tr", {}, columns.map(([, cell, style]) => el("td", { class: style }, cell(item))));
}

/**
 * @template Item
 * @param {Column<Item>[]} columns
 * @param {HTMLTableSectionElement} body
 */
export function tableFrame(columns, body) {
  const heads = columns.map(([title, , style]) => el("th", { scope: "col", class: style }, title));
  return el("div", { class: "table" }, el("table", {}, el("thead", {}, el("tr", {}, heads)), body));
}

/**
 * @template Item
 * @param {Column<Item>[]} columns
 * @param {Item[]} items
 * @param {string} emptyText
 */
export function table(columns, items, emptyText) {
  if (items.length === 0) return empty(emptyText);
  return tableFrame(columns, el("tbody", {}, items.map((item) => tableRow(columns, item))));
}

/**
 * Reads a list until it has `limit` items or ends, with a bounded number of requests.
 * @param {string} path
 * @param {Query} query
 * @param {number} limit
 * @param {string} [cursor]
 * @returns {Promise<ListPage<any>>}
 */
export async function readList(path, query, limit, cursor) {
  /** @type {ListPage<any>} */
  const list = { items: [], cursor };
  for (let requests = 0; requests < requestsPerPageMax && list.items.length < limit; requests++) {
    const wanted = Math.min(limit - list.items.length, 1000);
    const page = await get(path, { ...query, limit: wanted, cursor: list.cursor });
    list.items.push(...page.items);
    list.cursor = page.cursor;
    if (list.cursor === undefined) break;
  }
  return list;
}

/**
 * A table of a list of the API, with buttons for the previous and the next page.
 * @template Item
 * @param {string} path
 * @param {Query} query
 * @param {Column<Item>[]} columns
 * @param {string} emptyText
 */
export function pagedTable(path, query, columns, emptyText) {
  const view = stack(empty("Loading…"));

  /** @param {string[]} cursors those that led from the first page to the wanted one */
  async function show(cursors) {
    const { items, cursor } = await readList(path, query, pageSize, cursors.at(-1));
    fill(view,
      table(columns, items, cursor ? "Nothing found so far. Next searches further." : emptyText),
      (cursors.length > 0 || cursor !== undefined) && row(
        button("Previous", () => show(cursors.slice(0, -1)), { disabled: cursors.length === 0 }),
        button("Next", () => show([...cursors, cursor ?? ""]), { disabled: !cursor }),
        muted(`Page ${count(cursors.length + 1)}`)));
  }

  show([]).catch((error) => fill(view, errorNotice(error)));
  return view;
}
