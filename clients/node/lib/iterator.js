'use strict'
// SPDX-License-Identifier: Apache-2.0

const { AbstractIterator } = require('abstract-level')
const { TRANSACTION } = require('./internal')
const { paced } = require('./pacing')
const { withKey } = require('./text')

const BATCH_SIZE_MAX = 1024
const FETCH_SIZE_MAX = 2 ** 32 - 1 // The native scan counts in 32 bits.

// Prefetches in growing batches when next() is called repeatedly.
class FirnIterator extends AbstractIterator {
  #scan
  #fetched = []
  #next = 0
  #batchSize
  #failure
  #hasTextValues

  constructor (db, options, scan) {
    super(db, options)
    this.#scan = scan
    this.#hasTextValues = options.valueEncoding === 'utf8'
    // A transaction conflicts with writes to all that it has fetched.
    this.#batchSize = options[TRANSACTION] ? 1 : 16
  }

  async _next () {
    if (this.#next === this.#fetched.length) {
      await this.#fetch(Math.min(this.#batchSize, this.limit - this.count))
      this.#batchSize = Math.min(this.#batchSize * 2, BATCH_SIZE_MAX)
    }
    return this.#fetched[this.#next++]
  }

  async _nextv (size, options) {
    const entries = this.#take(size)
    if (entries.length === size) return entries
    await this.#fetch(size - entries.length)
    return entries.concat(this.#take(size))
  }

  async _all (options) {
    const entries = []
    const remaining = this.limit - this.count
    while (entries.length < remaining) {
      const batch = await this._nextv(Math.min(BATCH_SIZE_MAX, remaining - entries.length), options)
      if (batch.length === 0) break
      for (const entry of batch) entries.push(entry)
    }
    return entries
  }

  _seek (target, options) {
    this.#fetched = []
    this.#next = 0
    this.#failure = undefined
    this.#scan.seek(target)
  }

  async _close () {
    this.#scan.close()
  }

  #take (size) {
    const entries = this.#fetched.slice(this.#next, this.#next + size)
    this.#next += entries.length
    return entries
  }

  // A failed fetch has moved past entries that the caller never got, so only a seek can continue.
  async #fetch (size) {
    if (this.#failure) throw this.#failure
    try {
      this.#fetched = await paced(this.db, this.#scan.next(Math.min(size, FETCH_SIZE_MAX)))
    } catch (error) {
      this.#failure = error
      throw error
    }
    if (this.#hasTextValues) for (const entry of this.#fetched) withKey(entry[1], entry[0])
    this.#next = 0
  }
}

module.exports = { FirnIterator }
