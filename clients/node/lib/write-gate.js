'use strict'
// SPDX-License-Identifier: Apache-2.0
//
// Holds back the writes to the keys that a transaction reads, like the library's WriteGate. Writes
// are applied in call order, so the first one that touches a hold pauses the database's write queue.
// A holder's commit bypasses that queue. Holds take turns if one writes what the other reads.
//
// A `transact` that was called before the waiting writes need not follow them. Its holds and commits
// pass them, unless they share a key.
//
// A hold ends early if a key of a write that waits for it is about to expire. The library lets such
// a write pass instead (src/db/read/expiry_margin.h), but here that would break the call order.

const { HoldIndex } = require('./hold-index')

const EXPIRY_CHECK_INTERVAL = 50
const EXPIRY_MARGIN = 500

class WriteHold {
  hasTimedOut = false
  hasPausedQueue = false
  hasPassedQueue = false
  checkedRanges = new Set()
  firstExpiry = Infinity // Among those ranges.
  release
  released = new Promise((resolve) => { this.release = resolve })

  constructor (arrival, reads, writes) {
    this.arrival = arrival
    this.ranges = reads.ranges.concat(writes.ranges)
    this.reads = reads
    this.writes = writes
  }

  touches (ranges) {
    return this.reads.overlaps(ranges) || this.writes.overlaps(ranges)
  }

  conflictsWith (other) {
    return this.reads.overlaps(other.writes.ranges) || this.writes.overlaps(other.reads.ranges)
  }
}

class WriteGate {
  #native
  #arrivals = 0
  #holds = new HoldIndex() // Queued or granted, in order of arrival.
  #granted = new HoldIndex()
  #queued = new Map() // The written ranges of each hold that waits for another.
  #pauses = [] // Each has the ranges of the writes between it and the next, until those can run.

  constructor (nativeDatabase) {
    this.#native = nativeDatabase
  }

  get hasHolds () {
    return this.#holds.size > 0
  }

  // Returns a `transact` call's place among the writes.
  arrive () {
    return ++this.#arrivals
  }

  // Whether writes are waiting, and all of them were called after `place`.
  isPausedAfter (place) {
    return this.#pauses[0]?.arrival > place
  }

  // Resolves after the earlier writes and conflicting holds. The hold lasts until it is released, or
  // for `limit` milliseconds. `written` has the ranges of the writes that wait with it.
  async hold (reads, writes, limit, place, written = []) {
    const hold = new WriteHold(this.arrive(), reads, writes)
    this.#holds.add(hold)
    hold.released.then(() => {
      clearTimeout(timer)
      clearInterval(checker)
      this.#granted.delete(hold)
      this.#holds.delete(hold)
    })
    this.#queued.set(hold, written)
    for (let earlier; (earlier = this.#lastConflictBefore(hold));) await earlier.released
    this.#queued.delete(hold)
    this.#granted.add(hold)
    hold.hasPassedQueue = this.isPausedAfter(place) && !this.#pauses.some(({ ranges }) => hold.touches(ranges))
    await (hold.hasPassedQueue ? this.#pauses[0].reached : this.afterWrites())
    const timer = setTimeout(() => {
      hold.hasTimedOut = true
      hold.release()
    }, limit)
    const checker = setInterval(() => this.#checkExpiry(hold), EXPIRY_CHECK_INTERVAL).unref()
    return hold
  }

  afterWrites () {
    return this.#native.holdWrites().then(() => this.#native.resumeWrites())
  }

  stops (ranges) {
    return this.#granted.size > 0 && this.#holdsOn(ranges).length > 0
  }

  // Call right before queuing a write. `getRanges` returns its keys.
  admit (getRanges) {
    if (this.#granted.size === 0 && this.#pauses.length === 0) return
    const ranges = getRanges()
    for (const hold of this.#holdsOn(ranges)) {
      if (!hold.hasPausedQueue) this.#pauseFor(hold)
    }
    for (const range of ranges) this.#pauses.at(-1)?.ranges.push(range)
  }

  async #pauseFor (hold) {
    hold.hasPausedQueue = true
    const reached = this.#native.holdWrites()
    this.#pauses.push({ arrival: this.arrive(), reached, ranges: [] })
    await reached
    await hold.released
    this.#pauses.shift()
    this.#native.resumeWrites()
  }

  #checkExpiry (hold) {
    const note = (expiry) => {
      hold.firstExpiry = Math.min(hold.firstExpiry, expiry)
      if (hold.firstExpiry <= Date.now() + EXPIRY_MARGIN) hold.release()
    }
    note(Infinity)
    const waiting = hold.hasPausedQueue ? this.#pauses.map(({ ranges }) => ranges) : []
    for (const [other, written] of this.#queued) {
      if (other.conflictsWith(hold)) waiting.push(written)
    }
    for (const range of waiting.flat()) {
      if (!hold.checkedRanges.has(range)) range[2]?.().then(note, () => {}) // The write reports errors.
      hold.checkedRanges.add(range)
    }
  }

  #holdsOn (ranges) {
    return this.#granted.candidatesFor(ranges).flat().filter(hold => hold.reads.overlaps(ranges))
  }

  #lastConflictBefore (hold) {
    let last
    for (const holds of this.#holds.candidatesFor(hold.ranges)) {
      if (holds[0].arrival >= hold.arrival) continue
      const found = holds.findLast(other => other.arrival < hold.arrival && other.conflictsWith(hold))
      if (found?.arrival > (last?.arrival ?? 0)) last = found
    }
    return last
  }
}

module.exports = { WriteGate }
