// A stored rule set and the user's unsaved version of it.

import { hasRole, seesCluster } from "./access.js";
import { ifUnchanged, request } from "./api.js";
import { parseJSON } from "./payload.js";

export class RuleDraft {
  /**
   * Continues with the draft that this browser tab has for the set, if any.
   * @param {string | undefined} tenant undefined for the cluster's set
   * @param {RuleSet | undefined} stored
   */
  constructor(tenant, stored) {
    this.tenant = tenant;
    this.stored = stored;
    /** A text area has no carriage returns. */
    this.storedText = stored?.text.replace(/\r\n?/g, "\n") ?? "";
    /** @private */
    this.item = `apus.rules.${tenant ?? ""}`;
    this.isEditable = hasRole("admin") && (seesCluster() || !stored?.locked);
    const kept = this.isEditable ? parseJSON(sessionStorage.getItem(this.item) ?? "") : undefined;
    /** @type {string} */
    this.text = kept?.text ?? this.storedText;
    /** @type {string} */
    this.format = kept?.format ?? stored?.format ?? "apus";
    /**
     * The revision from which the draft started.
     * @private
     */
    this.base = kept ? kept.base : stored?.revision;
  }

  get isChanged() {
    return this.text !== this.storedText || this.format !== (this.stored?.format ?? this.format);
  }

  /** True if somebody else has changed the set since the draft was begun. */
  get isOvertaken() {
    return this.isChanged && this.base !== this.stored?.revision;
  }

  /**
   * Keeps the draft for a return to the page. Throws if the browser has no room for it.
   * @param {string} text
   * @param {string} format
   */
  edit(text, format) {
    this.text = text;
    this.format = format;
    this.discard();
    if (!this.isChanged) return;
    sessionStorage.setItem(this.item, JSON.stringify({ text, format, base: this.base }));
  }

  discard() {
    sessionStorage.removeItem(this.item);
  }

  /**
   * @param {object} [trial] a client and a topic to try
   * @returns {Promise<RuleCheck>}
   */
  check(trial) {
    const { tenant, text, format } = this;
    return request("POST", "/rules/check", { tenant },
      { ...(this.isChanged && { text, format }), try: trial });
  }

  /** @param {boolean} isOpenToTenant whether the tenant's own keys may change the set */
  async save(isOpenToTenant) {
    const { tenant, text, format, stored } = this;
    const body = { text, format, locked: isOpenToTenant ? false : undefined };
    await request("PUT", "/rules", { tenant }, body, ifUnchanged(stored?.revision));
    this.discard();
  }

  async delete() {
    const { tenant, stored } = this;
    await request("DELETE", "/rules", { tenant }, undefined, ifUnchanged(stored?.revision));
    this.discard();
  }
}
