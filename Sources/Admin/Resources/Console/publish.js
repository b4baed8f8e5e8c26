// The form that publishes a message.

import { request } from "./api.js";
import { openDialog } from "./dialog.js";
import { el } from "./dom.js";
import { time } from "./format.js";
import { checkbox, field, input, literal, qosSelect, select } from "./forms.js";
import { parseJSON, previewText } from "./payload.js";
import { toast } from "./toast.js";
import { disclosure, grid } from "./widgets.js";

/** @param {TopicMessage} draft a message to start from */
export function publishFields({ topic, payload, payloadBase64, qos = 1, retain, truncated } = {}) {
  /** @type {[string, string][]} */
  const notations = [["text", "Text"], ["json", "JSON"], ["hex", "Hex"], ["base64", "Base64"]];
  const area = { class: "mono", ...literal };
  return [
    input("Topic", "topic", { value: topic, required: true }),
    field("Payload",
      el("textarea", { name: "payload", rows: 6, ...area }, payload ?? payloadBase64),
      truncated ? "The last message is not filled in: the console has only its start." : undefined),
    grid("fields",
      select("Payload is", "notation", notations, payloadBase64 ? "base64" : "text"),
      qosSelect(String(qos))),
    checkbox("Retain", "retain", { checked: retain }),
    checkbox("Wait for a reply", "awaitsReply"),
    disclosure("MQTT 5 properties",
      input("Content type", "contentType"),
      input("Response topic", "responseTopic"),
      input("Expiry in seconds", "expiry", { type: "number", min: 1 }),
      field("User properties", el("textarea", { name: "properties", rows: 2, ...area }),
        "One name=value on each line.")),
  ];
}

/**
 * @param {Values} values
 * @returns {Payload}
 */
function payloadOf({ payload, notation }) {
  const digits = payload.replace(/\s/g, "");
  if (notation === "base64") return { payloadBase64: digits };
  if (notation === "json" && parseJSON(payload) === undefined) {
    throw new Error("the payload is not valid JSON");
  }
  if (notation !== "hex") return { payload };
  if (digits.length % 2 === 1 || /[^\da-f]/i.test(digits)) {
    throw new Error("write the payload as pairs of hexadecimal digits, such as 01 ff");
  }
  const raw = digits.replace(/../g, (pair) => String.fromCharCode(parseInt(pair, 16)));
  return { payloadBase64: btoa(raw) };
}

/** @param {string} line */
function userProperty(line) {
  const sign = line.indexOf("=");
  if (sign < 0) throw new Error(`write the user property '${line}' as name=value`);
  return { name: line.slice(0, sign), value: line.slice(sign + 1) };
}

/**
 * @param {string} tenant
 * @param {Values} values those of `publishFields`
 * @returns {Promise<[Tone, string]>} the outcome
 */
export async function publish(tenant, values) {
  const { topic, qos, retain, contentType, responseTopic, expiry, properties } = values;
  const response = await request("POST", values.awaitsReply ? "/request" : "/publish", {}, {
    tenant, topic, ...payloadOf(values), qos: Number(qos), retain: Boolean(retain),
    contentType: contentType || undefined, responseTopic: responseTopic || undefined,
    messageExpiryInterval: Number(expiry) || undefined,
    userProperties: properties.split("\n").filter(Boolean).map(userProperty),
  });
  if (values.awaitsReply) return ["good", `Reply: ${previewText(response)}`];
  const published = `Published at ${time(Date.now())}.`;
  if (response.outcome === "dropped") {
    return ["warn", `${published} It was dropped for every subscriber.`];
  }
  return response.outcome === "noMatchingSubscribers"
    ? ["info", `${published} No client is subscribed to this topic.`] : ["good", published];
}

/**
 * @param {string} tenant
 * @param {TopicMessage} [draft]
 */
export function askToPublish(tenant, draft) {
  openDialog({ title: `Publish in ${tenant}`, action: "Publish" }, publishFields(draft),
    async (values) => toast(...await publish(tenant, values)));
}
