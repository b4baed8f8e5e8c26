// The topics that a page has seen, as a tree of levels with their last messages and rates.

import { compareNames } from "./format.js";

export const topicsMax = 10000;
/** Deeper levels are joined into one, which bounds the depth and the size of the tree. */
const levelsMax = 16;
/** What a topic keeps besides its last message. The chosen topic keeps more. */
const historyLimits = {
  usual: { messages: 20, characters: 2 << 10 }, chosen: { messages: 600, characters: 1 << 20 },
};
const rateIntervalMilliseconds = 10000;

/** Averages over the current interval and the one before it. Times count from the watch's start. */
class Rate {
  constructor() {
    /** @private */
    this.counts = { interval: 0, current: 0, previous: 0 };
  }

  /**
   * @param {number} messages
   * @param {number} elapsed in milliseconds
   */
  add(messages, elapsed) {
    const interval = Math.floor(elapsed / rateIntervalMilliseconds);
    if (interval > this.counts.interval) {
      const previous = interval === this.counts.interval + 1 ? this.counts.current : 0;
      this.counts = { interval, current: 0, previous };
    }
    this.counts.current += messages;
  }

  /** @param {number} elapsed in milliseconds */
  perSecond(elapsed) {
    this.add(0, elapsed);
    const { interval, current, previous } = this.counts;
    const start = Math.max(interval - 1, 0) * rateIntervalMilliseconds;
    return (1000 * (current + previous)) / Math.max(elapsed - start, 1000);
  }
}

/** One level of the tree. Its counts and its rate include the levels below it. */
export class TopicLevel {
  /**
   * @param {string} name
   * @param {TopicLevel} [parent]
   */
  constructor(name, parent) {
    this.name = name;
    this.parent = parent;
    /** @type {number} */
    this.depth = parent ? parent.depth + 1 : 0;
    /** @type {string} */
    this.topic = parent?.parent ? `${parent.topic}/${name}` : name;
    this.topicCount = 0;
    this.messageCount = 0;
    this.rate = new Rate();
    this.isRetained = false;
    /**
     * The messages of exactly this topic, oldest first.
     * @type {TopicMessage[]}
     */
    this.history = [];
    /** @private */
    this.characters = 0;
    /**
     * @private
     * @type {Map<string, TopicLevel>}
     */
    this.byName = new Map();
    /**
     * @private
     * @type {TopicLevel[]}
     */
    this.ordered = [];
    /** @private */
    this.isSorted = true;
  }

  get hasChildren() {
    return this.ordered.length > 0;
  }

  /**
   * Whether this topic or one below it has a retained message.
   * @returns {boolean}
   */
  get holdsRetained() {
    return this.isRetained || this.ordered.some((child) => child.holdsRetained);
  }

  /** In the order of their names. */
  get children() {
    if (!this.isSorted) this.ordered.sort((left, right) => compareNames(left.name, right.name));
    this.isSorted = true;
    return this.ordered;
  }

  /**
   * @param {string} name
   * @param {boolean} mayCreate
   */
  child(name, mayCreate) {
    if (mayCreate && !this.byName.has(name)) {
      const level = new TopicLevel(name, this);
      this.byName.set(name, level);
      this.ordered.push(level);
      this.isSorted = false;
    }
    return this.byName.get(name);
  }

  /**
   * @param {TopicMessage} message
   * @param {{messages: number, characters: number}} limits
   */
  keep(message, limits) {
    this.history.push(message);
    this.characters += charactersOf(message);
    this.trim(limits);
  }

  /** @param {{messages: number, characters: number}} limits */
  trim({ messages, characters }) {
    const { history } = this;
    while (history.length > messages || (history.length > 1 && this.characters > characters)) {
      this.characters -= charactersOf(history.shift() ?? {});
    }
  }
}

/** @param {Payload} message */
const charactersOf = ({ payload, payloadBase64 }) => (payload ?? payloadBase64 ?? "").length;

/** Holds at most `topicsMax` topics. A message of a further topic counts for its known levels. */
export class TopicIndex {
  constructor() {
    this.root = new TopicLevel("");
    this.isOverflowing = false;
    /** @type {TopicLevel | undefined} */
    this.chosen = undefined;
    /** @private */
    this.startedAt = performance.now();
    /**
     * The time of the last poll, so that rates stand still once the watch has stopped.
     * @private
     */
    this.elapsed = 0;
  }

  /** @param {TopicLevel} level */
  choose(level) {
    if (level !== this.chosen) this.chosen?.trim(historyLimits.usual);
    this.chosen = level;
  }

  /** @param {TopicLevel} level */
  rateOf(level) {
    return level.rate.perSecond(this.elapsed);
  }

  /** @param {TopicMessage[]} messages those of one poll, oldest first */
  addWatched(messages) {
    this.elapsed = performance.now() - this.startedAt;
    for (const message of messages) {
      const level = this.register(message.topic ?? "", message.count ?? 1);
      if (!level) continue;
      level.keep(message, level === this.chosen ? historyLimits.chosen : historyLimits.usual);
      if (message.retain) level.isRetained = message.payloadBytes !== 0;
    }
  }

  /** @param {RetainedTopic[]} topics they do not replace watched messages, which are newer */
  addRetained(topics) {
    for (const retained of topics) {
      const level = this.register(retained.topic, 0);
      if (!level) continue;
      if (!level.history.some(({ retain }) => retain)) level.isRetained = true;
      if (level.history.length > 0) continue;
      level.keep({ ...retained, retain: true, time: retained.publishedAt }, historyLimits.usual);
    }
  }

  /**
   * @param {Set<string>} topics all that have a retained message now
   * @param {TopicLevel} level
   */
  markRetained(topics, level = this.root) {
    level.isRetained = topics.has(level.topic);
    for (const child of level.children) this.markRetained(topics, child);
  }

  /**
   * Counts messages along a topic's path. Returns its level, unless there is no room for it.
   * @private
   * @param {string} topic
   * @param {number} messages
   */
  register(topic, messages) {
    const names = topic.split("/");
    if (names.length > levelsMax) names.push(names.splice(levelsMax - 1).join("/"));
    const hasRoom = this.root.topicCount < topicsMax;
    const path = [this.root];
    for (const name of names) {
      const next = path[path.length - 1].child(name, hasRoom);
      if (!next) break;
      path.push(next);
    }
    const isNew = !path[names.length]?.history.length;
    for (const level of path) {
      level.topicCount += Number(isNew && hasRoom);
      level.messageCount += messages;
      level.rate.add(messages, this.elapsed);
    }
    if (hasRoom || !isNew) return path[names.length];
    this.isOverflowing = true;
    return undefined;
  }
}
