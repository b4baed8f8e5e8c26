// The live topic tree: retained messages, and everything that is published while the page is open.

import { el, fill } from "./dom.js";
import { bytes, compact, plural } from "./format.js";
import { button, checkbox, form, input, submitButton } from "./forms.js";
import { pause } from "./live.js";
import { go } from "./location.js";
import { askToPublish } from "./publish.js";
import { readList } from "./table.js";
import { topicDetails } from "./topic-details.js";
import { TopicIndex, topicsMax } from "./topic-index.js";
import { TopicTree } from "./topic-tree.js";
import { TraceReader, watchOf } from "./trace-reader.js";
import { badge, card, empty, errorNotice, grid, muted, notice, row, stack } from "./widgets.js";

/** Leaves half of the tree for topics that are not retained. */
const retainedTopicsMax = topicsMax / 2;
/** The retained topics are listed again after this pause for each thousand of them. */
const relistMilliseconds = 4000;

/** @param {PageContext} context */
export function topicsPage(context) {
  const { tenant, signal } = context;
  const filter = context.query.filter || "#";
  const isWatching = context.query.retained === undefined;
  const index = new TopicIndex();
  const [summary, problems, body] = [muted(""), stack(), stack()];
  const waiting = empty(
    isWatching ? `Waiting for messages of tenant ${tenant} on ${filter}` : "Loading…");
  const overflow = notice("info",
    `The tree is full at ${plural(topicsMax, "topic")}. Narrow the filter to see others.`);
  const side = stack(card({}, empty("Choose a topic to see its messages.")));
  let choice = new AbortController();
  let updateDetails = () => {};
  signal.addEventListener("abort", () => choice.abort());

  const rowEnd = isWatching ? figures.bind(undefined, index) : size;
  const tree = new TopicTree(index, rowEnd, (level) => {
    choice.abort();
    choice = new AbortController();
    const details = topicDetails(index, level, { ...context, signal: choice.signal }, draw);
    fill(side, details.element);
    updateDetails = details.update;
    updateDetails();
  });
  const reader = new TraceReader(context, (records) => {
    index.addWatched(records);
    draw();
  });

  function draw() {
    const { root } = index;
    fill(summary, plural(root.topicCount, "topic"),
      isWatching && `, ${compact(index.rateOf(root))} messages/s`);
    overflow.hidden = !index.isOverflowing;
    fill(body, root.hasChildren ? tree.element : waiting);
    tree.draw();
    updateDetails();
  }

  async function start() {
    // The watch starts first, so that no change falls between it and the list.
    if (isWatching) await reader.start(watchOf(filter));
    const list = await readList("/retained", { tenant, filter, payloads: true },
      isWatching ? retainedTopicsMax : topicsMax);
    index.addRetained(list.items);
    if (!isWatching) fill(waiting, "No retained message found.");
    fill(problems, list.cursor !== undefined && notice("info",
      `Only the first ${plural(list.items.length, "retained message")} were loaded. `,
      "Narrow the filter to see others."));
    if (!signal.aborted) draw();
    if (list.cursor === undefined) followDeletions(index, reader, { tenant, filter });
  }

  draw();
  start().catch((error) => fill(problems, errorNotice(error)));
  return [
    card({}, filterForm(tenant, filter, isWatching ? reader : undefined)),
    problems, reader.warnings, overflow,
    grid("wide-narrow", card({ title: "Topics", actions: [summary, reader.status] }, body), side),
  ];
}

/**
 * @param {string} tenant
 * @param {string} filter
 * @param {TraceReader} [reader] absent if only retained messages are shown, which needs no trace
 */
function filterForm(tenant, filter, reader) {
  const element = form("row", (values) => go("topics", { tenant, ...values }),
    input("Topic filter, such as plant/# or $SYS/#", "filter", { value: filter }),
    row(
      checkbox("Retained only", "retained",
        { value: "true", checked: !reader, change: () => element.requestSubmit() }),
      submitButton(reader ? "Watch" : "Search"), reader?.stopButton,
      button("Publish", () => askToPublish(tenant), { role: "operator" })));
  return element;
}

/**
 * A watch does not see that a retained message expires, or is deleted through the API.
 * @param {TopicIndex} index
 * @param {TraceReader} reader
 * @param {Query} query
 */
async function followDeletions(index, reader, query) {
  for (let listed = 0; ;) {
    await pause(relistMilliseconds * Math.max(listed / 1000, 1));
    if (!reader.isRunning) return;
    // The reader already shows it if the node fails.
    const list = !document.hidden
      && await readList("/retained", query, retainedTopicsMax).catch(() => undefined);
    if (!list) continue;
    if (list.cursor !== undefined) return;
    index.markRetained(new Set(list.items.map(({ topic }) => topic)));
    listed = list.items.length;
  }
}

/** @param {import("./topic-index.js").TopicLevel} level */
function size({ history: [last], isRetained }) {
  if (last && !isRetained) return badge("plain", "deleted");
  return el("small", { class: "figure" }, last && bytes(last.payloadBytes));
}

/**
 * @param {TopicIndex} index
 * @param {import("./topic-index.js").TopicLevel} level
 */
function figures(index, level) {
  const rate = index.rateOf(level);
  return [
    level.history.at(-1)?.retain
      && (level.isRetained ? badge("info", "retained") : badge("plain", "deleted")),
    el("small", { class: "figure" }, rate > 0 && `${compact(rate)}/s`),
  ];
}
