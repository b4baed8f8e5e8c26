// The chosen level of the live topic tree: its last and retained messages, a chart, its history.

import { el, fill } from "./dom.js";
import { bytes, compact, count, moment } from "./format.js";
import { button } from "./forms.js";
import { isInUse } from "./live.js";
import { numbersIn, payloadPreview, PayloadView, plottedFieldsMax } from "./payload.js";
import { askToPublish } from "./publish.js";
import { deleteBranchButton, deleteRetainedButton } from "./retained-deletion.js";
import { readRetained, retainedMessage } from "./retained-message.js";
import { topicHistory } from "./stream-history.js";
import { table } from "./table.js";
import { TimeChart } from "./time-chart.js";
import { copyButton } from "./transfer.js";
import { badge, card, clientLink, facts, linkButton, mono, stack } from "./widgets.js";

const historyRowsMax = 20;

/** @typedef {{time: number, numbers: Map<string, number>}} Reading */

/** @type {Column<TopicMessage>[]} */
const historyColumns = [
  ["Time", (message) => moment(message.time), "nowrap"],
  ["Payload", payloadPreview, "wide"],
];

/** @type {WeakMap<TopicMessage, Reading>} */
const readings = new WeakMap();

/**
 * The numbers in a payload, by their path in its JSON.
 * @param {TopicMessage} message
 */
function readingOf(message) {
  const known = readings.get(message);
  if (known) return known;
  const numbers = new Map(numbersIn(message.payload).map(({ name, value }) => [name, value]));
  const reading = { time: message.time ?? 0, numbers };
  readings.set(message, reading);
  return reading;
}

/**
 * A chart of one number of a topic's payloads, which is hidden while there is nothing to draw.
 * @param {TopicMessage[]} history
 * @param {AbortSignal} signal
 */
function valueChart(history, signal) {
  const chooser = el("select", { "aria-label": "Field", change: update });
  /** @type {TimeChart<Reading>} */
  const chart = new TimeChart({
    title: "Values",
    format: (value) => (value === undefined ? "–" : String(Number(value.toPrecision(13)))),
    series: () => [[chooser.value, ({ numbers }) => numbers.get(chooser.value)]],
  }, signal);
  chart.element.querySelector("header > .row")?.append(chooser);
  chart.element.hidden = true;

  function update() {
    // A retained message may be days old, and would squeeze the watched ones into a point.
    const samples = history.filter((message) => message.count).map(readingOf);
    const offered = new Set([...chooser.options].map(({ value }) => value));
    for (const name of samples.at(-1)?.numbers.keys() ?? []) {
      if (!offered.has(name) && chooser.length < plottedFieldsMax) {
        chooser.append(el("option", { value: name }, name));
      }
    }
    chooser.hidden = chooser.length < 2;
    chart.element.hidden = chooser.length === 0 || samples.length < 2;
    if (chart.element.hidden) return;
    chart.draw(samples.filter((one) => one.numbers.has(chooser.value)));
  }

  return { element: chart.element, update };
}

/**
 * The topic's last message, to publish it again. The tree has only the start of a large payload,
 * so a retained one is requested: its card may still be loading, or show an earlier message.
 * @param {import("./topic-index.js").TopicLevel} level
 * @param {string} tenant
 * @returns {Promise<TopicMessage>} `truncated` and without a payload if the whole one is gone
 */
async function draftOf({ topic, history }, tenant) {
  const last = history.at(-1);
  if (!last?.truncated) return { ...last, topic };
  const whole = last.retain ? await readRetained(topic, tenant) : undefined;
  return whole ? { ...whole, retain: true } : { topic, qos: last.qos, truncated: true };
}

/**
 * @param {import("./topic-index.js").TopicIndex} index
 * @param {import("./topic-index.js").TopicLevel} level
 * @param {PageContext} context its signal aborts when another level is chosen
 * @param {() => void} redraw draws the tree and these details
 */
export function topicDetails(index, level, { tenant, signal, reload }, redraw) {
  const { topic, history } = level;
  const [summary, lastPayload, earlier] = [stack(), stack(), stack()];
  const payload = new PayloadView({});
  const chart = valueChart(history, signal);
  const retained = retainedMessage(level, tenant, deleteRetainedButton(tenant, topic, () => {
    level.isRetained = false;
    redraw();
  }));
  const removeBranch = deleteBranchButton(tenant, topic, reload);
  async function publishHere() {
    const draft = await draftOf(level, tenant);
    if (!signal.aborted) askToPublish(tenant, draft);
  }
  const actions = el("div", { class: "row compact" },
    button("Publish here", publishHere, { role: "operator" }),
    level.hasChildren
      ? linkButton("topics", { tenant, filter: `${topic}/#` }, "Watch only this")
      : linkButton("subscriptions", { tenant, topic }, "Subscribers"),
    copyButton("Copy topic", () => topic), removeBranch);
  const element = stack(
    card({ title: mono(topic) }, actions, summary, lastPayload), retained.element,
    chart.element, earlier,
    (history.length > 0 || !level.hasChildren) && topicHistory(topic, tenant, signal));
  /** @type {TopicMessage | undefined} */
  let shown;

  function update() {
    if (isInUse(element)) return;
    const last = history.at(-1);
    // The card of the retained message shows that one whole.
    const own = last?.retain && level.isRetained ? undefined : last;
    fill(summary, facts({
      Topics: level.hasChildren ? count(level.topicCount) : undefined,
      Messages: level.messageCount === 0 ? undefined
        : `${count(level.messageCount)} seen, ${compact(index.rateOf(level))} per second`,
      Last: own && [`${moment(own.time)}, QoS ${own.qos}, ${bytes(own.payloadBytes)} `,
        own.retain && badge("plain", "no longer retained")],
      Publisher: own?.clientID ? clientLink(own.clientID, tenant) : undefined,
    }));
    summary.hidden = summary.textContent === "";
    removeBranch.hidden = !level.hasChildren || !level.holdsRetained;
    fill(lastPayload, own && payload.element);
    retained.update();
    if (!last || last === shown) return;
    shown = last;
    payload.show({ ...last, topic });
    chart.update();
    fill(earlier, history.length > 1 && card({ title: "History" },
      table(historyColumns, history.slice(-historyRowsMax).reverse(), "")));
  }

  return { element, update };
}
