// Shows a payload as indented JSON, Sparkplug B, text, a hex dump or base64.

import { request } from "./api.js";
import { showDialog } from "./dialog.js";
import { el, fill } from "./dom.js";
import { bytes } from "./format.js";
import { button, switcher } from "./forms.js";
import { copyButton, download } from "./transfer.js";
import { codeBlock, mono, muted, row } from "./widgets.js";

const previewCharactersMax = 160;
const previewBytesMax = 16;
/** The browser needs seconds to lay out megabytes, so the rest is shown only on request. */
const shownBytesMax = 256 << 10;
/** Longer JSON is indented without colours, which need an element for each token. */
const colouredCharactersMax = 64 << 10;
const indentLevelsMax = 24;
const bytesPerLine = 8;

/** @param {Payload} message */
const hasPayload = ({ payload, payloadBase64 }) => (payload ?? payloadBase64) !== undefined;

/** @param {Payload} message */
function bytesOf({ payload, payloadBase64 }) {
  if (payloadBase64 === undefined) return new TextEncoder().encode(payload);
  return Uint8Array.from(atob(payloadBase64), (character) => character.charCodeAt(0));
}

/** @param {Payload} message */
export const sizeOf = (message) => message.payloadBytes ?? bytesOf(message).length;

/**
 * Small binary numbers are valid UTF-8 too, so control characters also count.
 * @param {Payload} message
 */
const isBinary = ({ payload = "", payloadBase64 }) =>
  payloadBase64 !== undefined || /[^\P{Cc}\t\r\n]/u.test(payload);

/** @param {Uint8Array} data */
const hex = (data) => Array.from(data, (byte) => byte.toString(16).padStart(2, "0")).join(" ");

/** @param {Uint8Array} data */
const latin1 = (data) => Array.from(data, (byte) => String.fromCharCode(byte)).join("");

/** @param {Uint8Array} data */
function hexDump(data) {
  const lines = [];
  for (let offset = 0; offset < data.length; offset += bytesPerLine) {
    const part = data.subarray(offset, offset + bytesPerLine);
    const address = offset.toString(16).padStart(4, "0");
    const text = latin1(part).replace(/[^ -~]/g, ".");
    lines.push(`${address}  ${hex(part).padEnd(3 * bytesPerLine)} ${text}`);
  }
  return lines.join("\n");
}

/**
 * @param {string | undefined} text
 * @returns {any} undefined if the text is not JSON
 */
export function parseJSON(text) {
  try {
    return JSON.parse(text ?? "");
  } catch {
    return undefined;
  }
}

/**
 * Indents the tokens of valid JSON, or of its start. Parsing and printing it would round long
 * numbers, reorder numeric keys and hide repeated ones.
 * @param {string} text
 * @returns {Content}
 */
function indentedJSON(text) {
  const tokens =
    text.match(/"[^"\\]*(?:\\.[^"\\]*)*"?|\{\s*\}|\[\s*\]|[{}[\],:]|[^\s{}[\],:]+/g) ?? [];
  let depth = 0;
  /** @param {number} step */
  function newLine(step) {
    depth += step;
    return `\n${"  ".repeat(Math.min(depth, indentLevelsMax))}`;
  }
  const isColoured = text.length <= colouredCharactersMax;
  const parts = tokens.map((token, index) => {
    if (token === "{" || token === "[") return token + newLine(1);
    if (token === "}" || token === "]") return newLine(-1) + token;
    if (token === ",") return token + newLine(0);
    if (token === ":") return ": ";
    if (!isColoured) return token;
    const kind = token.startsWith("\"") ? "json-text" : "json-value";
    return el("span", { class: tokens[index + 1] === ":" ? "json-key" : kind }, token);
  });
  if (!isColoured) return parts.join("");
  const result = el("span");
  for (const part of parts) result.append(part);
  return result;
}

/**
 * The start of a payload on one line.
 * @param {Payload} message
 */
export function previewText(message) {
  if (isBinary(message)) {
    const data = bytesOf(message);
    const rest = data.length > previewBytesMax ? "…" : "";
    return `hex ${hex(data.subarray(0, previewBytesMax))}${rest}`;
  }
  const text = message.payload ?? "";
  return text.slice(0, previewCharactersMax).replace(/\s*\n\s*/g, " ")
    + (text.length > previewCharactersMax ? "…" : "");
}

/**
 * The start of a payload for a table. A click shows all of it.
 * @param {Payload & {topic?: string}} message
 */
export function payloadPreview(message) {
  const text = previewText(message);
  const click = () => showDialog("Payload", mono(message.topic), new PayloadView(message).element);
  return text === "" ? mono(text)
    : el("button", { type: "button", class: "preview", click }, mono(text));
}

/**
 * The node decodes the payload, so that it looks as it does to a sink's template.
 * @param {Uint8Array} data
 */
function sparkplug(data) {
  const result = el("span", {}, "Decoding…");
  request("POST", "/sparkplug", {}, { payloadBase64: btoa(latin1(data)) }).then(
    ({ json }) => fill(result, json ? indentedJSON(json) : "This is not valid Sparkplug B."),
    (error) => fill(result, error.message));
  return result;
}

/** Keeps the chosen notation and the scroll position when it gets another payload. */
export class PayloadView {
  /** @param {Payload} message */
  constructor(message) {
    /** @private */
    this.notation = "";
    /** @private */
    this.showsAll = false;
    /** @private */
    this.tools = row();
    /** @private */
    this.note = el("div", { class: "row compact" });
    /** @private */
    this.body = codeBlock("");
    /** @private */
    this.copy = copyButton("Copy", () => this.body.textContent ?? "");
    this.element = el("div", { class: "stack compact" }, this.tools, this.note, this.body);
    this.show(message);
  }

  /** @param {Payload & {topic?: string}} message */
  show(message) {
    const data = bytesOf(message);
    const start = this.showsAll ? data : data.subarray(0, shownBytesMax);
    const size = message.payloadBytes ?? data.length;
    const isJSON = data.length === size && parseJSON(message.payload) !== undefined;
    const isSparkplug = !isJSON && data.length === size && size > 0
      && /(^|\/)spBv1\.0\//.test(message.topic ?? "");
    /** @type {Record<string, () => Content>} */
    const notations = {
      ...(isJSON && { JSON: () => indentedJSON(new TextDecoder().decode(start)) }),
      ...(isSparkplug && { Sparkplug: () => sparkplug(data) }),
      Text: () => new TextDecoder().decode(start),
      Hex: () => hexDump(start),
      Base64: () => btoa(latin1(start)),
    };
    const names = Object.keys(notations);
    const usual = isBinary(message) && !isSparkplug ? "Hex" : names[0];
    const current = names.includes(this.notation) ? this.notation : usual;
    const extension = isJSON ? "json" : isBinary(message) ? "bin" : "txt";
    this.tools.hidden = this.body.hidden = data.length === 0;
    fill(this.tools,
      switcher("Notation", names, current, (choice) => {
        this.notation = choice;
        this.show(message);
      }),
      this.copy,
      data.length === size && button("Download", () => download("payload", extension, [data])));
    this.body.classList.toggle("unwrapped", current === "Hex");
    fill(this.body, notations[current]());
    let note = start.length < size && `The first ${bytes(start.length)} of ${bytes(size)}.`;
    if (!hasPayload(message)) note = "Live payloads need a key with the role operator.";
    if (size === 0) note = "The payload is empty.";
    this.note.hidden = !note;
    fill(this.note, note && muted(note), start.length < data.length && button("Show all", () => {
      this.showsAll = true;
      this.show(message);
    }));
  }
}

export const plottedFieldsMax = 32;
const fieldDepthMax = 4;

/**
 * The numbers in a payload, with their paths in its JSON.
 * @param {string | undefined} text
 */
export function numbersIn(text) {
  /** @type {{path: (string | number)[], name: string, value: number}[]} */
  const found = [];
  /**
   * @param {unknown} value
   * @param {(string | number)[]} path
   */
  function visit(value, path) {
    if (found.length >= plottedFieldsMax || path.length > fieldDepthMax) return;
    const name = path.join(".") || "value";
    if (Number.isFinite(value)) found.push({ path, name, value: Number(value) });
    if (!(value instanceof Object)) return;
    const members = Array.isArray(value) ? value.entries() : Object.entries(value);
    for (const [step, member] of members) visit(member, [...path, step]);
  }
  visit(parseJSON(text), []);
  return found;
}
