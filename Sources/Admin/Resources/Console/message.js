// Shows stored MQTT messages.

import { el } from "./dom.js";
import { bytes, dateTime, moment } from "./format.js";
import { payloadPreview, sizeOf } from "./payload.js";
import { pagedTable } from "./table.js";
import { clientLink, facts, mono } from "./widgets.js";

/** @param {Message} message */
export function messageFacts(message) {
  const properties = message.userProperties?.map(({ name, value }) =>
    el("div", {}, mono(name), ": ", mono(value)));
  return facts({
    Published: `${dateTime(message.publishedAt)}, QoS ${message.qos}`,
    Size: bytes(sizeOf(message)),
    Publisher: clientLink(message.publisher),
    Expires: message.expiresAt === undefined ? "never" : dateTime(message.expiresAt),
    "Content type": message.contentType && mono(message.contentType),
    "Response topic": message.responseTopic && mono(message.responseTopic),
    "User properties": properties,
  });
}

/** @type {Column<Message>[]} */
const queueColumns = [
  ["Published", (message) => moment(message.publishedAt), "nowrap"],
  ["Topic", (message) => mono(message.topic)],
  ["QoS", (message) => message.qos, "number"],
  ["Publisher", (message) => mono(message.publisher)],
  ["Size", (message) => bytes(message.payloadBytes), "number"],
  ["Payload", payloadPreview, "long"],
];

/**
 * The messages in the queue of a session or a shared group.
 * @param {string} path
 * @param {string} tenant
 */
export function queueTable(path, tenant) {
  return pagedTable(path, { tenant }, queueColumns, "The queue is empty.");
}
