// Lists the records of a trace as they arrive, and offers them as a file.

import { el, fill } from "./dom.js";
import { bytes, plural } from "./format.js";
import { button } from "./forms.js";
import { tableFrame, tableRow } from "./table.js";
import { toast } from "./toast.js";
import { TraceReader } from "./trace-reader.js";
import { download } from "./transfer.js";
import { muted, row, stack } from "./widgets.js";

const rowsMax = 500;
/** A download has the newest records that fit into this size. */
const keptCharactersMax = 16 << 20;

export class TraceView {
  /**
   * @param {PageContext} context
   * @param {{columns: Column<TraceRecord>[], noun: string}} options
   */
  constructor(context, options) {
    /** @private */
    this.options = options;
    /** @private */
    this.reader = new TraceReader(context, (records) => this.add(records));
    /** @private */
    this.kept = { batches: /** @type {string[]} */ ([]), characters: 0, isCut: false };
    /** @private */
    this.received = 0;
    /** @private */
    this.rows = el("tbody");
    /** @private */
    this.summary = muted("Not started.");
    /** @private */
    this.downloadButton = button("Download", () => this.save(), { disabled: true });

    const frame = tableFrame(options.columns, this.rows);
    frame.classList.add("scrolls");
    frame.tabIndex = 0;
    const { stopButton, status, warnings } = this.reader;
    this.element = stack(
      row(stopButton, this.downloadButton, status, this.summary), warnings, frame);
  }

  /**
   * Replaces the running trace. Returns once the new one has started.
   * @param {Query} conditions
   */
  async start(conditions) {
    await this.reader.start(conditions);
    this.kept = { batches: [], characters: 0, isCut: false };
    this.received = 0;
    fill(this.rows);
    this.add([]);
  }

  /**
   * Adds rows at the top.
   * @private
   * @param {TraceRecord[]} records oldest first
   */
  add(records) {
    const { columns, noun } = this.options;
    for (const record of records.slice(-rowsMax)) this.rows.prepend(tableRow(columns, record));
    while (this.rows.childElementCount > rowsMax) this.rows.lastChild?.remove();
    for (const record of records) this.received += record.count ?? 1;
    if (records.length > 0) this.keep(records);
    const shown = this.rows.childElementCount;
    const order = this.received > shown ? `of which ${shown} are shown` : "newest first";
    fill(this.summary, `${plural(this.received, noun)}, ${order}`);
    this.downloadButton.disabled = shown === 0;
  }

  /**
   * @private
   * @param {TraceRecord[]} records
   */
  keep(records) {
    const { kept } = this;
    const lines = records.map((record) => `${JSON.stringify(record)}\n`).join("");
    kept.batches.push(lines);
    kept.characters += lines.length;
    while (kept.characters > keptCharactersMax && kept.batches.length > 1) {
      kept.characters -= kept.batches.shift()?.length ?? 0;
      kept.isCut = true;
    }
  }

  /** @private */
  save() {
    download("trace", "jsonl", this.kept.batches);
    if (this.kept.isCut) toast("warn", `The file has only the newest ${bytes(keptCharactersMax)}.`);
  }
}
