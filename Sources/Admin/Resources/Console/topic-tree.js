// Shows a list of topics as a tree of their levels.

import { el } from "./dom.js";
import { bytes, count } from "./format.js";
import { mono, muted } from "./widgets.js";

/** Deeper levels are shown as one, which bounds the depth of the tree. */
const levelsMax = 32;
/** A level starts expanded if it has at most this many topics below it. */
const expandedTopicsMax = 12;

/**
 * @param {RetainedTopic[]} topics
 * @param {(topic: string) => void} choose called when the user picks a topic
 */
export function topicTree(topics, choose) {
  const tree = el("div", { class: "tree" });

  /**
   * @param {string} level
   * @param {RetainedTopic} retained
   */
  function leaf(level, { topic, byteCount }) {
    const control = el("button", { class: "leaf", title: topic },
      levelName(level), muted(bytes(byteCount)));
    control.addEventListener("click", () => {
      tree.querySelector("[aria-current]")?.removeAttribute("aria-current");
      control.setAttribute("aria-current", "true");
      choose(topic);
    });
    return el("li", {}, control);
  }

  /**
   * The children are built when the branch is first expanded.
   * @param {string} level
   * @param {RetainedTopic[]} below
   * @param {number} depth
   */
  function branch(level, below, depth) {
    const isOpen = below.length <= expandedTopicsMax || below.length === topics.length;
    const details = el("details", { open: isOpen },
      el("summary", {}, levelName(level), muted(count(below.length))));
    const build = () => details.append(list(below, depth + 1));
    if (isOpen) build();
    else details.addEventListener("toggle", build, { once: true });
    return el("li", {}, details);
  }

  /**
   * @param {RetainedTopic[]} items topics that share their first `depth` levels
   * @param {number} depth
   * @returns {HTMLElement}
   */
  function list(items, depth) {
    /** @type {Map<string, RetainedTopic[]>} */
    const branches = new Map();
    /** @type {RetainedTopic[]} */
    const leaves = [];
    for (const item of items) {
      const levels = item.topic.split("/", depth + 2);
      const level = levels[depth];
      if (levels.length === depth + 1 || depth === levelsMax) leaves.push(item);
      else if (branches.has(level)) branches.get(level)?.push(item);
      else branches.set(level, [item]);
    }
    // A branch with one topic is shown as a leaf with the rest of that topic.
    const forks = [...branches].filter(([, below]) => below.length > 1);
    const singles = [...branches.values()].filter((below) => below.length === 1).flat();
    return el("ul", {},
      forks.map(([level, below]) => branch(level, below, depth)),
      [...singles, ...leaves].map((item) =>
        leaf(item.topic.split("/").slice(depth).join("/"), item)));
  }

  const order = new Intl.Collator("en", { numeric: true });
  tree.append(list([...topics].sort((left, right) => order.compare(left.topic, right.topic)), 0));
  return tree;
}

/** @param {string} level */
const levelName = (level) => (level === "" ? muted("(empty level)") : mono(level));
