// Publishes a message, and lists what is published to a topic filter.
//
// Watching is a trace, so it needs neither a WebSocket listener nor an MQTT login.

import { hasRole } from "./access.js";
import { el, fill } from "./dom.js";
import { preciseTime } from "./format.js";
import { form, input, submitButton } from "./forms.js";
import { payloadPreview } from "./payload.js";
import { publish, publishFields } from "./publish.js";
import { watchOf } from "./trace-reader.js";
import { TraceView } from "./trace-view.js";
import { badge, card, grid, mono, muted, notice, stack } from "./widgets.js";

/** @type {Column<TraceRecord>[]} */
const columns = [
  ["Time", (record) => preciseTime(record.time), "nowrap"],
  ["Topic", (record) => mono(record.topic)],
  ["QoS", ({ qos, retain }) => [qos, " ", retain && badge("info", "retain")], "nowrap"],
  ["Publisher", (record) => mono(record.clientID)],
  ["Payload", payloadPreview, "long"],
];

/** @param {PageContext} context */
export function messagesPage(context) {
  const view = new TraceView(context, { columns, noun: "message" });
  const result = stack();

  /** @param {Values} values */
  async function send(values) {
    fill(result);
    fill(result, notice(...await publish(context.tenant, values)));
  }

  return grid("narrow-wide",
    card({ title: "Publish" },
      form("stack", send, publishFields(), submitButton("Publish", { role: "operator" })),
      el("div", { role: "status" }, result)),
    card({ title: "Watch" },
      form("row", ({ filter }) => view.start(watchOf(filter)),
        input("Topic filter", "filter", { value: context.query.filter ?? "#", required: true }),
        submitButton("Watch")),
      !hasRole("operator") && muted("Payloads need a key with the role operator."),
      view.element));
}
