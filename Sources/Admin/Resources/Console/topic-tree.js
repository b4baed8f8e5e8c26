// Shows a TopicIndex as a tree for the mouse and the arrow keys. Only visible rows have elements.

import { el, fill } from "./dom.js";
import { plural } from "./format.js";
import { searchBox } from "./forms.js";
import { previewText } from "./payload.js";
import { empty, muted } from "./widgets.js";

/** @typedef {import("./topic-index.js").TopicLevel} Level */

/** The height of `.tree-row` in pages.css. */
const rowPixels = 30;
const spareRows = 10;
/** A level starts expanded if it and its siblings have at most this many topics. */
const expandedTopicsMax = 12;

export class TopicTree {
  /**
   * @param {import("./topic-index.js").TopicIndex} index
   * @param {(level: Level) => Content} figures the right end of a row
   * @param {(level: Level) => void} onChosen
   */
  constructor(index, figures, onChosen) {
    /** @private */
    this.index = index;
    /** @private */
    this.figures = figures;
    /** @private */
    this.onChosen = onChosen;
    /** @private */
    this.search = "";
    /**
     * @private
     * @type {Map<Level, boolean>}
     */
    this.expanded = new Map();
    /**
     * The levels that scrolling can reach, from the top.
     * @private
     * @type {Level[]}
     */
    this.listed = [];
    /**
     * A row keeps its element, so that an update does not interrupt a click.
     * @private
     * @type {Map<Level, HTMLElement>}
     */
    this.rows = new Map();
    /** @private */
    this.content = el("div", { role: "none" });
    /** @private */
    this.frame = el("div", { class: "tree", role: "tree", "aria-label": "Topics", tabindex: 0 },
      this.content);
    this.frame.addEventListener("scroll", () => this.drawRows());
    this.frame.addEventListener("keydown", (event) => this.press(event));
    /** @private */
    this.noMatch = empty("No topic has this text.");
    const box = searchBox("Find a topic", (text) => {
      this.search = text;
      this.expanded.clear();
      this.draw();
    });
    this.element = el("div", { class: "stack compact" }, box, this.noMatch, this.frame);
  }

  draw() {
    this.listed = [];
    for (const level of this.index.root.children) this.list(level);
    this.noMatch.hidden = this.listed.length > 0;
    this.content.style.height = `${this.listed.length * rowPixels}px`;
    this.drawRows();
  }

  /**
   * @private
   * @param {Level} level
   */
  list(level) {
    if (this.search && !this.matches(level)) return;
    this.listed.push(level);
    if (!level.hasChildren) return;
    if (!this.expanded.has(level)) {
      const isAlone = level.parent?.children.length === 1;
      const isSmall = (level.parent ?? level).topicCount <= expandedTopicsMax;
      this.expanded.set(level, this.search !== "" || isAlone || isSmall);
    }
    if (this.expanded.get(level)) level.children.forEach((child) => this.list(child));
  }

  /**
   * @private
   * @param {Level} level
   * @returns {boolean}
   */
  matches(level) {
    return level.hasChildren ? level.children.some((child) => this.matches(child))
      : level.topic.toLowerCase().includes(this.search);
  }

  /** @private */
  drawRows() {
    const first = Math.max(Math.floor(this.frame.scrollTop / rowPixels) - spareRows, 0);
    const visible = this.listed.slice(first, first + innerHeight / rowPixels + 2 * spareRows);
    const rows = new Map(visible.map((level, at) => [level, this.drawRow(level, first + at)]));
    for (const [level, element] of this.rows) if (!rows.has(level)) element.remove();
    for (const [at, element] of [...rows.values()].entries()) {
      if (!element.parentNode) this.content.insertBefore(element, this.content.children.item(at));
    }
    this.rows = rows;
    const { chosen } = this.index;
    this.frame.setAttribute("aria-activedescendant", (chosen && rows.get(chosen)?.id) ?? "");
  }

  /**
   * @private
   * @param {Level} level
   * @param {number} position
   */
  drawRow(level, position) {
    const element = this.rows.get(level) ?? el("div", {
      class: "tree-row", role: "treeitem", title: level.topic, "aria-level": level.depth,
      click: () => this.toggle(level),
    });
    element.id = `topic-${position}`;
    element.style.top = `${position * rowPixels}px`;
    element.style.setProperty("--depth", String(level.depth - 1));
    element.setAttribute("aria-selected", String(level === this.index.chosen));
    if (level.hasChildren) element.setAttribute("aria-expanded", `${this.expanded.get(level)}`);
    const seen = String(level.messageCount);
    element.classList.toggle("active", (element.dataset.seen ?? seen) !== seen);
    element.dataset.seen = seen;
    const last = level.history.at(-1);
    fill(element,
      el("span", { class: "name mono" }, level.name || muted("(empty)")),
      level.hasChildren && el("small", {}, plural(level.topicCount, "topic")),
      el("span", { class: "value mono" }, last && previewText(last)),
      this.figures(level));
    return element;
  }

  /**
   * @private
   * @param {Level} level
   */
  toggle(level) {
    if (level.hasChildren) this.expanded.set(level, !this.expanded.get(level));
    this.choose(level);
  }

  /**
   * @private
   * @param {Level | undefined} level
   */
  choose(level) {
    if (!level?.parent) return;
    const isNew = level !== this.index.chosen;
    this.index.choose(level);
    const top = this.listed.indexOf(level) * rowPixels;
    const { scrollTop, clientHeight } = this.frame;
    this.frame.scrollTop = Math.min(top, Math.max(scrollTop, top + rowPixels - clientHeight));
    this.draw();
    if (isNew) this.onChosen(level);
  }

  /**
   * @private
   * @param {KeyboardEvent} event
   */
  press(event) {
    const { listed } = this;
    const at = listed.findIndex((level) => level === this.index.chosen);
    const level = listed[at];
    const isExpanded = this.expanded.get(level);
    /** @type {Record<string, (() => unknown) | undefined>} */
    const actions = {
      ArrowDown: () => this.choose(listed[at + 1]),
      ArrowUp: () => this.choose(listed[at - 1]),
      ArrowRight: () => (isExpanded ? this.choose(listed[at + 1]) : this.toggle(level)),
      ArrowLeft: () => (isExpanded ? this.toggle(level) : this.choose(level.parent)),
      Home: () => this.choose(listed[0]),
      End: () => this.choose(listed.at(-1)),
      Enter: () => this.toggle(level),
    };
    const action = actions[event.key];
    if (!action || event.altKey || event.metaKey) return;
    event.preventDefault();
    if (level || event.key === "End") action();
    else this.choose(listed[0]);
  }
}
