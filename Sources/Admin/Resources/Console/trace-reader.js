// Runs one trace at a time on the cluster, passes on its records, and shows its state.

import { hasRole } from "./access.js";
import { get, hasStatus, request, segment } from "./api.js";
import { fill } from "./dom.js";
import { count, errorText } from "./format.js";
import { button } from "./forms.js";
import { pause } from "./live.js";
import { gapNotice } from "./nodes.js";
import { badge, notice, row, stack } from "./widgets.js";

const pollMilliseconds = 500;
const retryMilliseconds = 3000;
/** A node that starts does not know a running watch, so an incomplete one is renewed this often. */
const renewMilliseconds = 15000;

/**
 * The conditions of a trace that has each accepted message of a topic filter once.
 * @param {string} filter
 */
export const watchOf = (filter) =>
  ({ topic: filter, messages: true, payloads: hasRole("operator"), seconds: 600, rate: 1000 });

/** @typedef {Query & {messages?: boolean}} Conditions */

export class TraceReader {
  /**
   * @param {PageContext} context leaving the page stops the trace
   * @param {(records: TraceRecord[]) => void} receive called after each poll, oldest record first
   */
  constructor(context, receive) {
    /** @private */
    this.context = context;
    /** @private */
    this.receive = receive;
    /** @private */
    this.run = new AbortController();
    /**
     * The trace that the cluster runs for this reader.
     * @private
     * @type {{path: string, renewAt: number, outdatedNodes?: number[]} | undefined}
     */
    this.trace = undefined;
    /** @private */
    this.skipped = 0;
    this.status = row();
    this.warnings = stack();
    this.stopButton = button("Stop", () => this.stop(), { disabled: true });
    context.signal.addEventListener("abort", () => this.stop());
    window.addEventListener("pagehide", () => this.stop(), { signal: context.signal });
  }

  get isRunning() {
    return !this.stopButton.disabled;
  }

  /**
   * Replaces the running trace. Returns once the new one has started.
   * @param {Conditions} conditions the body of the request
   */
  async start(conditions) {
    // A tenant may run only a few traces, so the old one must end first.
    const stopped = this.stop();
    this.run = new AbortController();
    const { signal } = this.run;
    await stopped;
    await this.open(conditions, signal);
    if (!this.trace || signal.aborted) return;
    this.skipped = 0;
    this.stopButton.disabled = false;
    this.showState("good", "running");
    this.follow(conditions, signal);
  }

  async stop(state = "stopped") {
    const { trace } = this;
    this.run.abort();
    this.trace = undefined;
    if (this.isRunning) this.showState("plain", state);
    this.stopButton.disabled = true;
    if (trace) await this.close(trace.path);
  }

  /**
   * @private
   * @param {Conditions} conditions
   * @param {AbortSignal} signal
   */
  async open(conditions, signal) {
    const { tenant } = this.context;
    const { id, outdatedNodes } = await request("POST", "/traces", { tenant }, conditions);
    const path = `/traces/${segment(id)}`;
    const renewAt = conditions.messages ? performance.now() + renewMilliseconds : Infinity;
    if (signal.aborted || this.context.signal.aborted) await this.close(path);
    else this.trace = { path, renewAt, outdatedNodes };
  }

  /**
   * If this fails, the trace still ends by itself, because it is no longer read.
   * @private
   * @param {string} path
   */
  close(path) {
    return request("DELETE", path, { tenant: this.context.tenant }).catch(() => undefined);
  }

  /**
   * A watch that has ended is started again, but not for a hidden browser tab.
   * @private
   * @param {Conditions} conditions
   * @param {AbortSignal} signal
   */
  async follow(conditions, signal) {
    while (!signal.aborted) {
      try {
        if (!this.trace && !conditions.messages) await this.stop("ended");
        else if (!this.trace && !document.hidden) await this.open(conditions, signal);
        else await pause(pollMilliseconds).then(() => this.poll(signal));
      } catch (error) {
        if (signal.aborted) return;
        if (hasStatus(error, "notFound")) this.trace = undefined;
        this.showState("warn", "interrupted");
        fill(this.warnings, notice("warn", errorText(error)));
        await pause(retryMilliseconds);
      }
    }
  }

  /**
   * @private
   * @param {AbortSignal} signal
   */
  async poll(signal) {
    const { trace } = this;
    if (!trace || signal.aborted) return;
    /** @type {TraceRecords} */
    const batch = await get(trace.path, { tenant: this.context.tenant });
    if (signal.aborted) return;
    this.skipped += batch.skipped;
    this.receive(batch.records);
    fill(this.warnings, gapNotice({ ...batch, outdatedNodes: trace.outdatedNodes }));
    this.showState("good", "running");
    const isDue = batch.unreachableNodes?.length && performance.now() > trace.renewAt;
    if (!batch.finished && !isDue) return;
    this.trace = undefined;
    await this.close(trace.path);
  }

  /**
   * @private
   * @param {Tone} tone
   * @param {string} state
   */
  showState(tone, state) {
    fill(this.status, badge(tone, state),
      this.skipped > 0 && badge("warn", `${count(this.skipped)} skipped by the rate limit`));
  }
}
