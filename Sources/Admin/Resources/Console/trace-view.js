// Runs one trace at a time, and shows its records as they arrive.

import { request, segment } from "./api.js";
import { el, fill } from "./dom.js";
import { count, plural } from "./format.js";
import { button } from "./forms.js";
import { pause } from "./live.js";
import { unreachableNotice } from "./nodes.js";
import { tableFrame, tableRow } from "./table.js";
import { badge, errorNotice, muted, row, stack } from "./widgets.js";

const pollMilliseconds = 500;
const rowsMax = 500;

export class TraceView {
  /**
   * @param {PageContext} context leaving the page stops the trace
   * @param {{columns: Column<TraceRecord>[], noun: string, accepts?: (r: TraceRecord) => boolean}}
   *   options
   */
  constructor(context, options) {
    /** @private */
    this.context = context;
    /** @private */
    this.options = options;
    /** @private */
    this.run = new AbortController();
    /** @private */
    this.totals = { received: 0, skipped: 0 };
    /** @private */
    this.rows = el("tbody");
    /** @private */
    this.status = row(muted("Not started."));
    /** @private */
    this.warnings = stack();
    /** @private */
    this.stopButton = button("Stop", () => this.run.abort(), { disabled: true });

    const frame = tableFrame(options.columns, this.rows);
    frame.classList.add("scrolls");
    frame.tabIndex = 0;
    this.element = stack(row(this.stopButton, this.status), this.warnings, frame);
    context.signal.addEventListener("abort", () => this.run.abort());
  }

  /**
   * Replaces the running trace. Returns once the new one has started.
   * @param {object} conditions the body of the request
   */
  async start(conditions) {
    const query = { tenant: this.context.tenant };
    const { id } = await request("POST", "/traces", query, conditions);
    this.run.abort();
    const run = new AbortController();
    this.run = run;
    if (this.context.signal.aborted) run.abort();
    this.totals = { received: 0, skipped: 0 };
    fill(this.rows);
    fill(this.warnings);
    this.stopButton.disabled = false;
    this.follow(`/traces/${segment(id)}`, query, run);
  }

  /**
   * Adds a record that the trace itself cannot see. Does nothing unless a trace is running.
   * @param {TraceRecord} record
   */
  insert(record) {
    if (!this.stopButton.disabled) this.add([record]);
  }

  /**
   * @private
   * @param {string} path
   * @param {Query} query
   * @param {AbortController} run
   */
  async follow(path, query, run) {
    let isFinished = false;
    this.showStatus(badge("good", "running"));
    try {
      while (!isFinished && !run.signal.aborted) {
        await pause(pollMilliseconds);
        /** @type {TraceRecords} */
        const batch = await request("GET", path, query);
        if (this.run !== run) break;
        this.add(batch.records);
        this.totals.skipped += batch.skipped;
        isFinished = batch.finished;
        fill(this.warnings, unreachableNotice(batch.unreachableNodes));
        this.showStatus(badge("good", "running"));
      }
    } catch (error) {
      if (this.run === run) fill(this.warnings, errorNotice(error));
    }
    // If this request fails, the trace still ends by itself, because it is no longer read.
    if (!isFinished) request("DELETE", path, query).catch(() => undefined);
    if (this.run !== run) return;
    this.showStatus(badge("plain", isFinished ? "time is up" : "stopped"));
    this.stopButton.disabled = true;
  }

  /**
   * Adds rows at the top.
   * @private
   * @param {TraceRecord[]} records oldest first
   */
  add(records) {
    const { columns, accepts = () => true } = this.options;
    const accepted = records.filter(accepts);
    for (const record of accepted.slice(-rowsMax)) this.rows.prepend(tableRow(columns, record));
    while (this.rows.childElementCount > rowsMax) this.rows.lastChild?.remove();
    this.totals.received += accepted.length;
  }

  /**
   * @private
   * @param {Content} state
   */
  showStatus(state) {
    const { received, skipped } = this.totals;
    const order = received > rowsMax ? `the newest ${rowsMax} are shown` : "newest first";
    fill(this.status, state, muted(`${plural(received, this.options.noun)}, ${order}`),
      skipped > 0 && badge("warn", `${count(skipped)} skipped by the rate limit`));
  }
}
