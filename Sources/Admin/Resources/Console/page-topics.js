// The live topic tree: retained messages, and everything that is published while the page is open.

import { el, fill } from "./dom.js";
import { compact, plural } from "./format.js";
import { button, form, input, submitButton } from "./forms.js";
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
  const index = new TopicIndex();
  const [summary, problems, body] = [muted(""), stack(), stack()];
  const waiting = empty(`Waiting for messages of tenant ${tenant} on ${filter}`);
  const overflow = notice("info",
    `The tree is full at ${plural(topicsMax, "topic")}. Narrow the filter to see others.`);
  const side = stack(card({}, empty("Choose a topic to see its messages.")));
  let choice = new AbortController();
  let updateDetails = () => {};
  signal.addEventListener("abort", () => choice.abort());

  const tree = new TopicTree(index, (level) => figures(index, level), (level) => {
    choice.abort();
    choice = new AbortController();
    const details = topicDetails(index, level, tenant, choice.signal);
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
    fill(summary, `${plural(root.topicCount, "topic")}, ${compact(index.rateOf(root))} messages/s`);
    overflow.hidden = !index.isOverflowing;
    fill(body, root.hasChildren ? tree.element : waiting);
    tree.draw();
    updateDetails();
  }

  async function start() {
    // The watch starts first, so that no change falls between it and the list.
    await reader.start(watchOf(filter));
    const list = await readList("/retained", { tenant, filter, payloads: true }, retainedTopicsMax);
    index.addRetained(list.items);
    fill(problems, list.cursor !== undefined && notice("info",
      `Only the first ${plural(list.items.length, "retained message")} were loaded.`));
    if (!signal.aborted) draw();
    if (list.cursor === undefined) followDeletions(index, reader, { tenant, filter });
  }

  draw();
  start().catch((error) => fill(problems, errorNotice(error)));
  return [
    card({}, form("row", (values) => go("topics", { tenant, ...values }),
      input("Topic filter, such as plant/# or $SYS/#", "filter", { value: filter }),
      row(submitButton("Watch"), reader.stopButton,
        button("Publish", () => askToPublish(tenant), { role: "operator" })))),
    problems, reader.warnings, overflow,
    grid("wide-narrow", card({ title: "Topics", actions: [summary, reader.status] }, body), side),
  ];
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
