// Publishes a message, and watches what is published to a topic filter.
//
// Watching is a trace with payloads, so it needs neither a WebSocket listener nor an MQTT login.

import { request } from "./api.js";
import { el, fill } from "./dom.js";
import { preciseTime, time } from "./format.js";
import { checkbox, field, form, input, select, submitButton } from "./forms.js";
import { payloadPreview } from "./message.js";
import { TraceView } from "./trace-view.js";
import { card, grid, mono, muted, notice, stack } from "./widgets.js";

const watchSeconds = 600;
/** The highest rate of a trace. Deliveries and acknowledgements count towards it too. */
const recordsPerSecond = 1000;

/** @type {Column<TraceRecord>[]} */
const columns = [
  ["Time", (record) => preciseTime(record.time), "nowrap"],
  ["Topic", (record) => mono(record.topic)],
  ["Publisher", (record) => mono(record.clientID)],
  ["Payload", payloadPreview],
];

/** @param {PageContext} context */
export function messagesPage(context) {
  const view = new TraceView(context, {
    columns,
    noun: "message",
    accepts: ({ type, direction }) => type === "PUBLISH" && direction === "in",
  });
  let watched = "";

  /** @param {Values} values */
  async function watch({ filter }) {
    await view.start(
      { topic: filter, seconds: watchSeconds, rate: recordsPerSecond, payloads: true });
    watched = filter;
  }

  /**
   * A trace sees only the packets of MQTT clients, so the page adds its own messages.
   * @param {Payload & {topic: string}} message
   */
  function showPublished(message) {
    if (!matches(watched, message.topic)) return;
    view.insert({
      ...message, time: Date.now(), type: "PUBLISH", direction: "in", clientID: "$api",
      node: 0, peer: "", detail: "",
    });
  }

  return grid("narrow-wide", publishCard(context.tenant, showPublished), card({ title: "Watch" },
    form("row", watch,
      input("Topic filter", "filter", { value: "#", required: true }),
      submitButton("Watch", { role: "operator" })),
    muted("Shows what MQTT clients and this page publish, for ten minutes. It creates no session."),
    view.element));
}

/**
 * @param {string} filter
 * @param {string} topic
 */
function matches(filter, topic) {
  if (topic.startsWith("$") && /^[#+]/.test(filter)) return false;
  const wanted = filter.split("/");
  const levels = topic.split("/");
  for (const [index, level] of wanted.entries()) {
    if (level === "#") return true;
    if (index >= levels.length || (level !== "+" && level !== levels[index])) return false;
  }
  return wanted.length === levels.length;
}

/**
 * @param {string} tenant
 * @param {(message: Payload & {topic: string}) => void} onPublished
 */
function publishCard(tenant, onPublished) {
  const result = stack();

  /** @param {Values} values */
  async function publish({ topic, payload, qos, retain, isBase64 }) {
    fill(result);
    const message = isBase64 ? { topic, payloadBase64: payload } : { topic, payload };
    const { outcome } = await request(
      "POST", "/publish", {}, { ...message, tenant, qos: Number(qos), retain: Boolean(retain) });
    onPublished(message);
    const published = `Published at ${time(Date.now())}.`;
    fill(result, outcome === "noMatchingSubscribers"
      ? notice("info", `${published} No client is subscribed to this topic.`)
      : notice("good", published));
  }

  return card({ title: "Publish" },
    form("stack", publish,
      input("Topic", "topic", { required: true }),
      field("Payload", el("textarea", { name: "payload", rows: 6, class: "mono" })),
      select("QoS", "qos",
        [["0", "0: at most once"], ["1", "1: at least once"], ["2", "2: exactly once"]], "1"),
      el("div", {}, checkbox("Retain", "retain"), checkbox("The payload is base64", "isBase64")),
      submitButton("Publish", { role: "operator" })),
    el("div", { role: "status" }, result));
}
