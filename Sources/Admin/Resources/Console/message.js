// Shows MQTT messages and their payloads.

import { el } from "./dom.js";
import { bytes, dateTime } from "./format.js";
import { pagedTable } from "./table.js";
import { badge, facts, mono, muted } from "./widgets.js";

const previewCharactersMax = 300;

/**
 * The start of a payload, for a table.
 * @param {Payload} message
 * @returns {Content}
 */
export function payloadPreview({ payload, payloadBase64 }) {
  const text = payload ?? payloadBase64 ?? "";
  const start = text.slice(0, previewCharactersMax)
    + (text.length > previewCharactersMax ? "…" : "");
  return [payloadBase64 !== undefined && [badge("plain", "base64"), " "], mono(start)];
}

/**
 * @param {Message} message
 * @returns {Content}
 */
export function messageDetails(message) {
  const properties = message.userProperties?.map(({ name, value }) =>
    el("div", {}, mono(name), ": ", mono(value)));
  return [
    facts({
      Topic: mono(message.topic),
      QoS: message.qos,
      Publisher: mono(message.publisher),
      Published: dateTime(message.publishedAt),
      Expires: message.expiresAt === undefined ? "never" : dateTime(message.expiresAt),
      "Content type": message.contentType && mono(message.contentType),
      "Response topic": message.responseTopic && mono(message.responseTopic),
      "User properties": properties,
    }),
    muted(message.payloadBase64 === undefined ? "Payload" : "Payload, in base64"),
    el("pre", { class: "payload mono", tabindex: 0 }, message.payload ?? message.payloadBase64),
  ];
}

/** @type {Column<Message>[]} */
const queueColumns = [
  ["Published", (message) => dateTime(message.publishedAt), "nowrap"],
  ["Topic", (message) => mono(message.topic)],
  ["QoS", (message) => message.qos, "number"],
  ["Publisher", (message) => mono(message.publisher)],
  ["Size", (message) => bytes(message.payloadBytes), "number"],
  ["Payload", payloadPreview],
];

/**
 * The messages in the queue of a session or a shared group.
 * @param {string} path
 * @param {string} tenant
 */
export function queueTable(path, tenant) {
  return pagedTable(path, { tenant }, queueColumns, "The queue is empty.");
}
