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
// A hold ends early if a write that waits for it renews a key that is about to expire. The library
// lets such a write pass instead (src/db/read/expiry_margin.h), but that would break the call order.

const { HoldIndex } = require('./hold-index')

const EXPIRY_CHECK_INTERVAL = 50
const EXPIRY_MARGIN_MIN = 50
const EXPIRY_MARGIN_MAX = 500

// Like the library's EndOfWait.
function endOfWait (began, expires) {
  return expires - Math.min(Math.max((expires - began) / 4, EXPIRY_MARGIN_MIN), EXPIRY_MARGIN_MAX)
}

class WriteHold {
  hasTimedOut = false
  hasPausedQueue = false
  hasPassedQueue = false
  #isReleased = false
  #waits = new Set()
  #isChecking = false
  #endsAt = Infinity // For the sake of those waits.
  #endTimer
  release
  released = new Promise((resolve) => { this.release = resolve })

  constructor (arrival, reads, writes) {
    this.arrival = arrival
    this.ranges = reads.ranges.concat(writes.ranges)
    this.reads = reads
    this.writes = writes
    this.released.then(() => {
      this.#isReleased = true
      clearTimeout(this.#endTimer)
    })
  }

  // Looks up the keys that are renewed by writes which wait since `wait.began`.
  watch (wait) {
    if (this.#isReleased || this.#waits.has(wait)) return
    this.#waits.add(wait)
    for (const range of wait.ranges) this.#lookUp(range, wait.began)
  }

  // Call once per EXPIRY_CHECK_INTERVAL, because a write that is ahead of a waiting one may give its
  // key a lifetime. Looks up one key at a time, so that the holder's reads do not queue behind all.
  async checkWaits () {
    this.#endInTime()
    if (this.#isChecking) return
    this.#isChecking = true
    for (const { ranges, began } of [...this.#waits]) {
      for (const range of ranges) {
        if (!this.#isReleased) await this.#lookUp(range, began)
      }
    }
    this.#isChecking = false
  }

  #lookUp (range, began) {
    return range[2]?.().then((expires) => {
      const end = endOfWait(began, expires)
      if (end >= this.#endsAt) return
      this.#endsAt = end
      this.#endInTime()
    }, () => {}) // The write reports errors.
  }

  #endInTime () {
    const left = this.#endsAt - Date.now()
    if (this.#isReleased || left > EXPIRY_CHECK_INTERVAL) return
    clearTimeout(this.#endTimer)
    if (left > 0) this.#endTimer = setTimeout(this.release, left)
    else this.release()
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
  #queued = new Map() // The wait of each hold that waits for another.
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
      this.#granted.delete(hold)
      this.#holds.delete(hold)
    })
    const wait = { ranges: written, began: Date.now() }
    this.#queued.set(hold, wait)
    for (let earlier; (earlier = this.#lastConflictBefore(hold));) {
      if (!this.#queued.has(earlier)) earlier.watch(wait)
      await earlier.released
    }
    this.#queued.delete(hold)
    this.#granted.add(hold)
    const checker = setInterval(() => this.#checkExpiry(hold), EXPIRY_CHECK_INTERVAL).unref()
    hold.released.then(() => clearInterval(checker))
    hold.hasPassedQueue = this.isPausedAfter(place) && !this.#pauses.some(({ ranges }) => hold.touches(ranges))
    if (!hold.hasPassedQueue) this.#watchBehindPauses(wait)
    await (hold.hasPassedQueue ? this.#pauses[0].reached : this.afterWrites())
    const timer = setTimeout(() => {
      hold.hasTimedOut = true
      hold.release()
    }, limit)
    hold.released.then(() => clearTimeout(timer))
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
    this.#watchBehindPauses({ ranges, began: Date.now() })
  }

  #watchBehindPauses (wait) {
    for (const { hold } of this.#pauses) hold.watch(wait)
  }

  async #pauseFor (hold) {
    hold.hasPausedQueue = true
    const reached = this.#native.holdWrites()
    this.#pauses.push({ arrival: this.arrive(), reached, hold, ranges: [] })
    await reached
    await hold.released
    this.#pauses.shift()
    this.#native.resumeWrites()
  }

  // Finds the holds that were queued before this one was granted.
  #checkExpiry (hold) {
    for (const [other, wait] of this.#queued) {
      if (other.conflictsWith(hold)) hold.watch(wait)
    }
    hold.checkWaits()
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
