// The latest log lines of all nodes.

import { get } from "./api.js";
import { moment } from "./format.js";
import { button, form, input, select, submitButton } from "./forms.js";
import { live, slowRefreshMilliseconds } from "./live.js";
import { go } from "./location.js";
import { gapNotice, nodeChoices, reporter } from "./nodes.js";
import { SortedTable } from "./table.js";
import { download } from "./transfer.js";
import { badge, card, mono } from "./widgets.js";

const linesMax = 500;

/** @type {Record<string, Tone>} */
const tones = { debug: "plain", info: "plain", notice: "info", warning: "warn", error: "bad" };

/** @type {Column<LogLine>[]} */
const columns = [
  ["Time", (line) => moment(line.time), "nowrap"],
  ["Node", reporter, "nowrap"],
  ["Level", ({ level }) => badge(tones[level], level)],
  ["", (line) => mono(line.text), "long wide"],
];

/** @param {LogLine} line */
const textOf = (line) =>
  `${new Date(line.time).toISOString()} ${reporter(line)} ${line.level} ${line.text}\n`;

/** @param {PageContext} context */
export function logPage({ query: { search, level, node }, signal }) {
  const lines = new SortedTable(columns, "No line found.");
  /** @type {() => Promise<ListPage<LogLine>>} */
  const load = () => get("/cluster/log", { search, level, node, limit: linesMax });
  const save = async () => download("log", "txt", (await load()).items.reverse().map(textOf));
  return [
    card({}, form("row", (values) => go("log", values),
      input("Contains", "search", { value: search }),
      select("Lowest level", "level", Object.keys(tones).map((name) => [name, name]), level),
      select("Node", "node", [["", "all"], ...nodeChoices()], node),
      submitButton("Search"), button("Download", save))),
    card({}, live(
      signal, load, (list) => [gapNotice(list), lines.show(list.items)], slowRefreshMilliseconds)),
  ];
}
