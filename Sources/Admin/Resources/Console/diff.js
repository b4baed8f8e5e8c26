// Shows which lines differ between two texts.

import { el } from "./dom.js";
import { count, plural } from "./format.js";
import { muted } from "./widgets.js";

/** A larger changed region is shown as removed and added in full. */
const comparisonsMax = 4e6;
const contextLines = 2;
const shownLinesMax = 1000;

/** @typedef {[sign: " " | "-" | "+", text: string]} Line */

/** @param {string} text */
const linesOf = (text) => (text === "" ? [] : text.replace(/\n$/, "").split("\n"));

/** @type {(sign: Line[0], texts: string[]) => Line[]} */
const marked = (sign, texts) => texts.map((text) => [sign, text]);

/**
 * Aligns the lines along their longest common subsequence.
 * @param {string[]} before
 * @param {string[]} after
 */
function align(before, after) {
  /** @type {Line[]} */
  const lines = [];
  let [left, right] = [0, 0];
  if (before.length * after.length <= comparisonsMax) {
    // common[i][j] is the length of that subsequence for before[i...] and after[j...].
    const common = [...before, ""].map(() => new Uint16Array(after.length + 1));
    for (let i = before.length - 1; i >= 0; i--) {
      for (let j = after.length - 1; j >= 0; j--) {
        common[i][j] = before[i] === after[j] ? common[i + 1][j + 1] + 1
          : Math.max(common[i + 1][j], common[i][j + 1]);
      }
    }
    while (left < before.length && right < after.length) {
      const change = common[left + 1][right] >= common[left][right + 1] ? "-" : "+";
      const sign = before[left] === after[right] ? " " : change;
      lines.push([sign, sign === "+" ? after[right] : before[left]]);
      if (sign !== "+") left += 1;
      if (sign !== "-") right += 1;
    }
  }
  return lines.concat(marked("-", before.slice(left)), marked("+", after.slice(right)));
}

/**
 * @param {string[]} before
 * @param {string[]} after
 */
function compare(before, after) {
  const shorter = Math.min(before.length, after.length);
  let [head, tail] = [0, 0];
  while (head < shorter && before[head] === after[head]) head += 1;
  while (head + tail < shorter && before.at(-1 - tail) === after.at(-1 - tail)) tail += 1;
  return marked(" ", before.slice(0, head)).concat(
    align(before.slice(head, before.length - tail), after.slice(head, after.length - tail)),
    marked(" ", after.slice(after.length - tail)));
}

/**
 * @param {string} before
 * @param {string} after
 */
export function diffView(before, after) {
  const lines = compare(linesOf(before), linesOf(after));
  const [added, removed] = ["+", "-"].map((one) => lines.filter(([sign]) => sign === one).length);
  if (added + removed === 0) return muted("No line has changed.");
  const near = [...lines.keys()].filter((at) => lines
    .slice(Math.max(at - contextLines, 0), at + contextLines + 1).some(([sign]) => sign !== " "));
  const tags = /** @type {const} */ ({ " ": "div", "-": "del", "+": "ins" });
  return [
    muted([`${plural(added, "line")} added, ${count(removed)} removed.`,
      near.length > shownLinesMax && ` The first ${count(shownLinesMax)} are shown.`]),
    el("div", { class: "diff payload mono" }, near.slice(0, shownLinesMax).map((at, index) => [
      at > near[index - 1] + 1 && el("div", {}, "⋯"),
      el(tags[lines[at][0]], {}, lines[at].join(" ")),
    ])),
  ];
}
