// Modal dialogs that ask for input or for a confirmation.

import { el } from "./dom.js";
import { button, form, submitButton } from "./forms.js";
import { row } from "./widgets.js";

/**
 * Opens a dialog. It closes when `submit` succeeds, and shows the error otherwise.
 * @param {{title: string, action: string, isDestructive?: boolean}} labels
 * @param {Content} content
 * @param {(values: Values) => Promise<unknown>} submit
 */
export function openDialog({ title, action, isDestructive }, content, submit) {
  const dialog = el("dialog", { "aria-label": title });
  dialog.addEventListener("close", () => dialog.remove());
  // Cancel comes first, so it has the focus in a dialog without fields.
  const buttons = row(
    button("Cancel", () => dialog.close()),
    submitButton(action, { style: isDestructive ? "primary danger" : "primary" }));
  dialog.append(
    el("h2", {}, title),
    form("stack", (values) => submit(values).then(() => dialog.close()), content, buttons));
  document.body.append(dialog);
  dialog.showModal();
}

/** A dialog belongs to the page and the tenant for which it was opened. */
export function closeDialogs() {
  for (const dialog of document.querySelectorAll("dialog")) dialog.close();
}
