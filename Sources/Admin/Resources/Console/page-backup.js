// Downloads a backup, and says how to schedule and restore one.

import { backupArchive, backupBytesMax } from "./backup.js";
import { el, fill } from "./dom.js";
import { bytes, errorText } from "./format.js";
import { button } from "./forms.js";
import { toast } from "./toast.js";
import { download } from "./transfer.js";
import { card, codeBlock, grid, muted, notice, row, stack } from "./widgets.js";

/** @param {PageContext} context */
export function backupPage({ signal }) {
  const state = stack();

  async function create() {
    try {
      const archive = await backupArchive(signal, (byteCount) =>
        fill(state, notice("info", `Copied ${bytes(byteCount)}. Stay on this page.`)));
      download("backup", "tar", [archive]);
      fill(state, notice("good", `The backup is complete: ${bytes(archive.size)}.`));
    } catch (error) {
      const text = `No backup was made. ${errorText(error)}.`;
      if (signal.aborted) toast("warn", text);
      else fill(state, notice("bad", text));
    }
  }

  return grid("halves",
    card({ title: "Make a backup" },
      el("p", {}, "A backup has the persistent sessions with their queues, the retained messages, "
        + "and the stored tenants, users, rules, bans, keys and sinks. The cluster keeps running."),
      el("p", {}, "It holds payloads and password hashes, and is not encrypted. It lacks the "
        + "nodes' configuration files and certificates."),
      row(button("Download backup", create, { style: "primary" })),
      el("div", { role: "status" }, state),
      muted(`For regular backups, or more than ${bytes(backupBytesMax)}, use the command line:`),
      codeBlock("apus ctl backup create FOLDER")),
    card({ title: "Check and restore it" },
      codeBlock("tar -xf apus-backup-DATE.tar\napus backup verify apus-backup"),
      el("p", {}, "A restore makes the first node of a new cluster, in an empty folder. Stop the "
        + "old nodes first."),
      codeBlock("apus restore apus-backup --data FOLDER")));
}
