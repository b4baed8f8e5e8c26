// A text area with line numbers, whose rules the node checks while the user types.

import { el, fill } from "./dom.js";
import { capitalized, plural } from "./format.js";
import { button, literal } from "./forms.js";
import { pause } from "./live.js";
import { badge, errorNotice, muted, notice, row, stack } from "./widgets.js";

const typingPauseMilliseconds = 350;

export class RuleEditor {
  /**
   * @param {import("./rule-draft.js").RuleDraft} draft
   * @param {() => void} onEdited called when the user pauses after a change
   */
  constructor(draft, onEdited) {
    /** @private */
    this.draft = draft;
    /** @private */
    this.onEdited = onEdited;
    /**
     * Counts the changes, so that the check of an earlier text is ignored.
     * @private
     */
    this.edits = 0;
    /** @private */
    this.numbers = el("pre", { class: "mono", "aria-hidden": "true" });
    /** @private */
    this.area = el("textarea", {
      name: "rules", class: "mono", wrap: "off", "aria-label": "Rules", ...literal,
      readonly: !draft.isEditable, input: () => this.edited(),
      placeholder: draft.isEditable && "Choose Add rule, or type rules here.",
    });
    this.area.value = draft.text;
    this.area.addEventListener("scroll", () => this.numbers.scrollTo(0, this.area.scrollTop));
    this.formatChooser = el("select",
      { "aria-label": "Format", disabled: !draft.isEditable, change: () => this.edited() },
      el("option", { value: "apus" }, "Apus format"),
      el("option", { value: "mosquitto" }, "mosquitto format"));
    this.formatChooser.value = draft.format;
    /** @private */
    this.verdict = el("div", { class: "stack compact", role: "status" });
    this.element = stack(el("div", { class: "editor" }, this.numbers, this.area), this.verdict);
    this.numberLines();
    this.check();
  }

  /**
   * @param {string} text
   * @param {string} format
   */
  replace(text, format = this.draft.format) {
    this.formatChooser.value = format;
    this.area.value = text;
    this.edited();
  }

  /** @private */
  async edited() {
    const edit = ++this.edits;
    this.numberLines();
    try {
      this.draft.edit(this.area.value, this.formatChooser.value);
    } catch {
      fill(this.verdict, notice("warn", "The draft is too large to outlast this page."));
    }
    await pause(typingPauseMilliseconds);
    if (edit !== this.edits) return;
    this.onEdited();
    this.check();
  }

  /** @private */
  numberLines() {
    fill(this.numbers, this.area.value.split("\n").map((_, index) => index + 1).join("\n"));
  }

  /** @private */
  async check() {
    const { edits, draft } = this;
    const content = (draft.stored || draft.isChanged) && await draft.check().then((result) => [
      result.error ? this.remark("bad", result.error)
        : row(badge("good", "valid"),
          result.ruleCount !== undefined && muted(plural(result.ruleCount, "rule"))),
      result.warnings.map((warning) => this.remark("warn", warning)),
    ], errorNotice);
    if (edits === this.edits) fill(this.verdict, content);
  }

  /**
   * @private
   * @param {Tone} tone
   * @param {RuleRemark} remark
   */
  remark(tone, { line, text }) {
    return notice(tone,
      line !== undefined && [button(`Line ${line}`, () => this.selectLine(line)), " "],
      capitalized(text));
  }

  /**
   * @private
   * @param {number} line from 1
   */
  selectLine(line) {
    const { area } = this;
    const lines = area.value.split("\n");
    const end = lines.slice(0, line).join("\n").length;
    area.focus();
    area.setSelectionRange(end - (lines[line - 1] ?? "").length, end);
    area.scrollTop = (area.scrollHeight * line) / lines.length - area.clientHeight / 2;
  }
}
