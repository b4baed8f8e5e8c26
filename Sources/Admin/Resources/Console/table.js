// Tables: plain ones, sortable ones, and those that load their rows from a list of the API.

import { get } from "./api.js";
import { el, fill } from "./dom.js";
import { compareNames, count, missing } from "./format.js";
import { button } from "./forms.js";
import { loading } from "./live.js";
import { gapNotice } from "./nodes.js";
import { empty, muted, row, stack } from "./widgets.js";

const rowsPerPage = 50;
/** The API does not sort, so a sortable list is loaded in larger parts than it shows. */
const sortedItemsPerLoad = 1000;
const loadedRowsMax = 20000;
/** A search may return empty pages. This many are requested before the user is asked to go on. */
const requestsPerLoadMax = 20;

/**
 * @template Item
 * @param {Column<Item>[]} columns
 * @param {Item} item
 */
export function tableRow(columns, item) {
  // Narrow screens have no heading row, and show `data-title` in each cell.
  return el("tr", {}, columns.map(([title, cell, style]) => {
    const content = cell(item);
    return el("td", { class: style, "data-title": title || undefined },
      content === missing ? muted(content) : content);
  }));
}

/** @param {Column<any>} column */
const plainHead = ([title, , style]) => el("th", { scope: "col", class: style }, title);

/**
 * @template Item
 * @param {Column<Item>[]} columns
 * @param {HTMLTableSectionElement} body
 */
export function tableFrame(columns, body, head = plainHead) {
  return el("div", { class: "table" },
    el("table", {}, el("thead", {}, el("tr", {}, columns.map(head))), body));
}

/**
 * @template Item
 * @param {Column<Item>[]} columns
 * @param {Item[]} items
 * @param {string} emptyText
 */
export function table(columns, items, emptyText, head = plainHead) {
  if (items.length === 0) return empty(emptyText);
  return tableFrame(columns, el("tbody", {}, items.map((item) => tableRow(columns, item))), head);
}

/**
 * Shows one page of its items, and keeps the order and the page when the items change. It starts
 * in the order of the first column, if that can be sorted.
 * @template Item
 */
export class SortedTable {
  /**
   * @param {Column<Item>[]} columns
   * @param {string} emptyText
   */
  constructor(columns, emptyText, { isDescending = false } = {}) {
    /** @private */
    this.columns = columns;
    /** @private */
    this.emptyText = emptyText;
    /** @private */
    this.order = { column: columns[0], isDescending };
    /** @private */
    this.page = 0;
    /** @private */
    this.element = stack();
  }

  /**
   * Always returns the same element.
   * @param {Item[]} items
   */
  show(items) {
    const lastPage = Math.max(Math.ceil(items.length / rowsPerPage) - 1, 0);
    this.page = Math.min(this.page, lastPage);
    const start = this.page * rowsPerPage;
    const shown = this.sorted(items).slice(start, start + rowsPerPage);
    /** @param {number} step */
    const turn = (step) => {
      this.page += step;
      this.show(items).scrollIntoView();
    };
    fill(this.element,
      table(this.columns, shown, this.emptyText, (column) => this.head(column, items)),
      lastPage > 0 && row(
        button("Previous", () => turn(-1), { disabled: this.page === 0 }),
        button("Next", () => turn(1), { disabled: this.page === lastPage }),
        muted(`${count(start + 1)} to ${count(start + shown.length)} of ${count(items.length)}`)));
    return this.element;
  }

  /**
   * Items without a value come last in both directions.
   * @private
   * @param {Item[]} items
   */
  sorted(items) {
    const { column: [, , , keyOf], isDescending } = this.order;
    if (!keyOf) return items;
    return [...items].sort((one, other) => {
      const [left, right] = [keyOf(one), keyOf(other)];
      if (left === undefined || right === undefined) {
        return Number(left === undefined) - Number(right === undefined);
      }
      const order = typeof left === "number" ? left - Number(right)
        : compareNames(left, `${right}`);
      return isDescending ? -order : order;
    });
  }

  /**
   * @private
   * @param {Column<Item>} column
   * @param {Item[]} items
   */
  head(column, items) {
    const [title, , style, keyOf] = column;
    if (!keyOf) return plainHead(column);
    const isCurrent = column === this.order.column;
    const { isDescending } = this.order;
    const click = () => {
      this.order = { column, isDescending: isCurrent ? !isDescending : style === "number" };
      this.page = 0;
      this.show(items);
    };
    const direction = isCurrent && (isDescending ? "descending" : "ascending");
    return el("th", { scope: "col", class: style, "aria-sort": direction },
      el("button", { type: "button", "aria-label": `Sort by ${title}`, click }, title));
  }
}

/**
 * Reads a list until it has `limit` rows or ends, with a bounded number of requests.
 * @param {string} path
 * @param {Query} query
 * @param {number} limit
 * @param {string} [cursor]
 * @param {(item: any) => unknown[]} rowsOf
 * @returns {Promise<ListPage<any>>}
 */
export async function readList(path, query, limit, cursor, rowsOf = (item) => [item]) {
  /** @type {ListPage<any>} */
  const list = { items: [], cursor };
  for (let requests = 0; requests < requestsPerLoadMax && list.items.length < limit; requests++) {
    const wanted = Math.min(limit - list.items.length, 1000);
    const page = await get(path, { ...query, limit: wanted, cursor: list.cursor });
    list.items = list.items.concat(page.items.flatMap(rowsOf));
    list.cursor = page.cursor;
    if (page.unreachableNodes?.length) list.unreachableNodes = page.unreachableNodes;
    if (page.outdatedNodes?.length) list.outdatedNodes = page.outdatedNodes;
    if (list.cursor === undefined) break;
  }
  return list;
}

/**
 * A table of a list of the API, which says so if it holds only the start of the list.
 * @template Item
 * @param {string} path
 * @param {Query} query
 * @param {Column<Item>[]} columns
 * @param {string} emptyText
 * @param {(item: any) => Item[]} [rowsOf] turns an item of the list into any number of rows
 */
export function pagedTable(path, query, columns, emptyText, rowsOf) {
  const view = stack();
  const sorted = new SortedTable(columns, emptyText);
  const isSortable = columns.some(([, , , keyOf]) => keyOf);

  /**
   * @param {Item[]} earlier
   * @param {string} [from]
   */
  async function load(earlier, from) {
    const limit = isSortable ? sortedItemsPerLoad : 2 * rowsPerPage;
    const list = await readList(path, query, limit, from, rowsOf);
    const items = earlier.concat(list.items);
    const isFull = items.length >= loadedRowsMax;
    const state = items.length === 0 ? "Nothing found so far."
      : `Only the first ${count(items.length)} found are shown${isSortable ? " and sorted" : ""}.`;
    const more = button(isFull ? "Replace them with the next" : "Load more",
      () => load(isFull ? [] : items, list.cursor));
    fill(view, gapNotice(list), list.cursor !== undefined && row(muted(state), more),
      (items.length > 0 || list.cursor === undefined) && sorted.show(items));
    return view;
  }

  return loading(load([]));
}
