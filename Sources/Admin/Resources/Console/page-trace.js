// Traces the packets of a client, a topic or an address.

import { hasRole } from "./access.js";
import { el } from "./dom.js";
import { preciseTime } from "./format.js";
import { checkbox, form, input, select, submitButton } from "./forms.js";
import { reporter } from "./nodes.js";
import { payloadPreview } from "./payload.js";
import { TraceView } from "./trace-view.js";
import { badge, card, clientLink, mono } from "./widgets.js";

/** @type {Record<TraceRecord["direction"], [Tone, string]>} */
const directions = {
  in: ["info", "from client"], out: ["good", "to client"], event: ["warn", "event"],
};

/** @type {Column<TraceRecord>[]} */
const columns = [
  ["Time", (record) => preciseTime(record.time), "nowrap"],
  ["Node", (record) => reporter(record), "nowrap"],
  ["Direction", (record) => badge(...directions[record.direction])],
  ["Packet", (record) => record.type, "nowrap"],
  ["Client ID", ({ clientID, peer }) =>
    el("span", { title: peer }, clientID && clientLink(clientID))],
  ["Topic", (record) => mono(record.topic)],
  ["Details", (record) => mono(record.detail)],
  ["Payload", payloadPreview, "long"],
];

/** @param {PageContext} context */
export function tracePage(context) {
  const view = new TraceView(context, { columns, noun: "record" });

  /** @param {Values} values */
  function start({ client, topic, address, seconds, payloads }) {
    if (!client && !topic && !address) {
      throw new Error("Enter a client ID, a topic filter or an address.");
    }
    return view.start({
      client: client || undefined, topic: topic || undefined, address: address || undefined,
      seconds: Number(seconds), payloads: Boolean(payloads),
    });
  }

  return [
    card({}, form("row", start,
      input("Client ID", "client", { value: context.query.client }),
      input("Topic filter", "topic", { value: context.query.topic, placeholder: "plant/#" }),
      input("Address or network", "address", { placeholder: "10.1.0.0/16" }),
      select("Duration", "seconds", [["60", "1 minute"], ["600", "10 minutes"]]),
      checkbox("Payloads", "payloads", { disabled: !hasRole("operator") }),
      submitButton("Start"))),
    card({}, view.element),
  ];
}
