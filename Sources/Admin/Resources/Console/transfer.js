// Hands data to the user: as a file, or through the clipboard.

import { el, fill } from "./dom.js";
import { dateTime } from "./format.js";
import { button } from "./forms.js";

const downloadStartMilliseconds = 60000;
const copiedMilliseconds = 1500;

/**
 * Saves a file such as `apus-trace-2026-12-27-093000.jsonl`.
 * @param {string} subject
 * @param {string} extension
 * @param {BlobPart[]} parts
 */
export function download(subject, extension, parts) {
  const stamp = dateTime(Date.now()).replace(" ", "-").replaceAll(":", "");
  const href = URL.createObjectURL(new Blob(parts, { type: "application/octet-stream" }));
  el("a", { href, download: `apus-${subject}-${stamp}.${extension}` }).click();
  setTimeout(() => URL.revokeObjectURL(href), downloadStartMilliseconds);
}

/**
 * @param {string} label
 * @param {() => string} text
 */
export function copyButton(label, text) {
  const control = button(label, async () => {
    if (isSecureContext) await navigator.clipboard.writeText(text());
    else copyWithoutTLS(text());
    fill(control, "Copied");
    setTimeout(() => fill(control, label), copiedMilliseconds);
  });
  return control;
}

/**
 * Browsers offer the clipboard API only over TLS and on loopback.
 * @param {string} text
 */
function copyWithoutTLS(text) {
  document.oncopy = (event) => {
    event.clipboardData?.setData("text/plain", text);
    event.preventDefault();
  };
  const isCopied = document.execCommand("copy");
  document.oncopy = null;
  if (!isCopied) throw new Error("the browser refused to copy; select the text instead");
}
