// Turns the cluster's counters into rates and percentiles, and keeps the latest five minutes.

import { get } from "./api.js";

export const windowMilliseconds = 5 * 60000;
/** After a longer pause, such as a hidden tab, the charts show a gap instead of an average. */
export const gapMilliseconds = 15000;

/** @type {Sample[]} */
let samples = [];
/** @type {ClusterMetrics | undefined} */
let previous;

/** Reads the metrics, and adds a sample. */
export async function collect() {
  /** @type {ClusterMetrics} */
  const current = await get("/cluster/metrics");
  samples = samples.filter(({ time }) =>
    time > current.time - windowMilliseconds && time < current.time);
  samples.push(sampleBetween(previous, current));
  previous = current;
  return current;
}

/** Oldest first. */
export const collectedSamples = () => samples;

/**
 * Subtracts node by node, so that a node that restarts or does not respond causes no spike.
 * @param {ClusterMetrics | undefined} before
 * @param {ClusterMetrics} after
 * @returns {Sample}
 */
function sampleBetween(before, after) {
  /** @type {Sample} */
  const sample = { time: after.time, gauges: after.total.values, p50: {}, p99: {} };
  const elapsed = after.time - (before?.time ?? 0);
  if (!before || elapsed <= 0 || elapsed > gapMilliseconds) return sample;
  const pairs = after.nodes.flatMap((now) => before.nodes
    .filter(({ node, epoch }) => node === now.node && epoch === now.epoch)
    .map((then) => ({ then, now })));
  if (pairs.length === 0) return sample;

  /** @param {(metrics: Metrics) => number | undefined} read */
  const increase = (read) => pairs.reduce(
    (sum, { then, now }) => sum + Math.max((read(now) ?? 0) - (read(then) ?? 0), 0), 0);
  /** @param {"values" | "drops"} part */
  const rates = (part) => Object.fromEntries(Object.keys(after.total[part]).map((name) =>
    [name, (1000 * increase((metrics) => metrics[part][name])) / elapsed]));

  sample.rates = rates("values");
  sample.drops = rates("drops");
  for (const [name, histogram] of Object.entries(after.total.latency)) {
    const buckets = histogram.buckets.map((_, index) =>
      increase((metrics) => metrics.latency[name].buckets[index]));
    sample.p50[name] = quantile(0.5, buckets, after.latencyBounds);
    sample.p99[name] = quantile(0.99, buckets, after.latencyBounds);
  }
  return sample;
}

/**
 * Interpolates inside the bucket, as Prometheus does. Undefined if there is no observation.
 * @param {number} fraction
 * @param {number[]} buckets not cumulative; the last one has no upper bound
 * @param {number[]} bounds
 */
function quantile(fraction, buckets, bounds) {
  let rank = fraction * buckets.reduce((sum, count) => sum + count, 0);
  if (rank === 0) return undefined;
  for (const [index, upper] of bounds.entries()) {
    const lower = bounds[index - 1] ?? 0;
    if (rank <= buckets[index]) return lower + ((upper - lower) * rank) / buckets[index];
    rank -= buckets[index];
  }
  return bounds.at(-1);
}
