'use strict'
// SPDX-License-Identifier: Apache-2.0
//
// Holds back the writes to the keys that a transaction reads, like the library's WriteGate. Writes
// are applied in call order, so the first one that touches a hold pauses the database's write queue.
// A holder's commit bypasses that queue. Holds take turns if one writes what the other reads.

const { HoldIndex } = require('./hold-index')

class WriteHold {
  hasTimedOut = false
  hasPausedQueue = false
  release
  released = new Promise((resolve) => { this.release = resolve })

  constructor (arrival, reads, writes) {
    this.arrival = arrival
    this.ranges = reads.ranges.concat(writes.ranges)
    this.reads = reads
    this.writes = writes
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

  constructor (nativeDatabase) {
    this.#native = nativeDatabase
  }

  get hasHolds () {
    return this.#holds.size > 0
  }

  // Resolves after the earlier writes and conflicting holds. The hold lasts until it is released, or
  // for `limit` milliseconds.
  async hold (reads, writes, limit) {
    const hold = new WriteHold(++this.#arrivals, reads, writes)
    this.#holds.add(hold)
    hold.released.then(() => {
      clearTimeout(timer)
      this.#granted.delete(hold)
      this.#holds.delete(hold)
    })
    for (let earlier; (earlier = this.#lastConflictBefore(hold));) await earlier.released
    this.#granted.add(hold)
    await this.afterWrites()
    const timer = setTimeout(() => {
      hold.hasTimedOut = true
      hold.release()
    }, limit)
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
    if (this.#granted.size === 0) return
    for (const hold of this.#holdsOn(getRanges())) {
      if (hold.hasPausedQueue) continue
      hold.hasPausedQueue = true
      this.#native.holdWrites().then(() => hold.released).then(() => this.#native.resumeWrites())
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
