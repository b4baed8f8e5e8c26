// What a stream has stored for a topic or filter: a chart of one number, and the newest messages.

import { get, segment } from "./api.js";
import { textColumn } from "./columns.js";
import { el, fill } from "./dom.js";
import { moment } from "./format.js";
import { switcher } from "./forms.js";
import { numbersIn, payloadPreview } from "./payload.js";
import { pagedTable } from "./table.js";
import { TimeChart } from "./time-chart.js";
import { card, errorNotice, link, notice, stack } from "./widgets.js";

/** @type {Record<string, string>} the length of a step in each period */
const steps = { "5m": "500ms", "1h": "5s", "24h": "2m", "7d": "15m" };
const spans = Object.keys(steps);

/** @param {string} name */
export const streamPath = (name) => `/streams/${segment(name)}`;

/** @type {Column<Payload & {topic: string, publishedAt: number}>[]} */
const columns = [
  ["Time", (message) => moment(message.publishedAt), "nowrap"],
  textColumn("Topic", (message) => message.topic),
  ["Payload", payloadPreview, "wide"],
];

/**
 * The field with this path in a payload, in the template language.
 * @param {(string | number)[]} path
 */
const fieldOf = (path) => `payload${path.map((step) => `[${JSON.stringify(step)}]`).join("")}`;

/**
 * @param {string} name of the stream
 * @param {{tenant: string, filter?: string}} query
 * @param {AbortSignal} signal
 */
function seriesChart(name, query, signal) {
  const chooser = el("select", { "aria-label": "Stored field", change: draw });
  const note = stack();
  let [start, lastRequest] = [spans[1], 0];
  /** @type {TimeChart<{time: number, mean: number, min: number, max: number}>} */
  const chart = new TimeChart({
    title: "Stored values",
    format: (value) => (value === undefined ? "–" : String(Number(value.toPrecision(6)))),
    series: (points) => (points.every(({ min, max }) => min === max)
      ? [["value", ({ mean }) => mean]]
      : [["mean", ({ mean }) => mean], ["min", ({ min }) => min], ["max", ({ max }) => max]]),
  }, signal);
  const canvas = /** @type {HTMLElement} */ (chart.element.querySelector(".chart"));
  canvas.before(el("div", { class: "row" }, chooser, switcher("Period", spans, start, (span) => {
    start = span;
    draw();
  })), note);
  chart.element.hidden = true;

  async function draw() {
    const own = ++lastRequest;
    try {
      const { items, cursor } = await get(`${streamPath(name)}/series`,
        { ...query, field: chooser.value, start, step: steps[start] });
      if (own !== lastRequest || signal.aborted) return;
      canvas.hidden = items.length === 0;
      fill(note, cursor ? notice("warn", "This shows only the start. Choose a shorter period.")
        : canvas.hidden && notice("info", "There are no values in this period."));
      chart.draw(items);
    } catch (error) {
      fill(note, errorNotice(error));
    }
  }

  // The table below shows the error if this fails.
  get(`${streamPath(name)}/messages`, { ...query, order: "newest", limit: 1 }).then(({ items }) => {
    fill(chooser, numbersIn(items[0]?.payload).map(({ path, name: label }) =>
      el("option", { value: fieldOf(path) }, label)));
    chart.element.hidden = chooser.length === 0;
    if (!chart.element.hidden) draw();
  }, () => {});
  return chart.element;
}

/**
 * @param {string} name of the stream
 * @param {{tenant: string, filter?: string}} query
 * @param {AbortSignal} signal
 */
export const storedHistory = (name, query, signal) => stack(
  query.filter && seriesChart(name, query, signal),
  card({ title: "Stored messages", actions: link("stream", { ...query, name }, `Stream ${name}`) },
    pagedTable(`${streamPath(name)}/messages`, { ...query, order: "newest" }, columns,
      "The stream has no such message.")));

/**
 * The history of one topic, which stays empty if no stream keeps it.
 * @param {string} topic
 * @param {string} tenant
 * @param {AbortSignal} signal
 */
export function topicHistory(topic, tenant, signal) {
  const element = stack();
  get("/streams", { tenant, topic }).then(({ items: [stream] }) => fill(element,
    stream && !signal.aborted && storedHistory(stream.name, { tenant, filter: topic }, signal)),
  (error) => fill(element, errorNotice(error)));
  return element;
}
