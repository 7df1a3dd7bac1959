'use strict'
// SPDX-License-Identifier: Apache-2.0
//
// Fetches the pages of a native stream of changes, tracks the resume point, and ends its waits. It
// must not refer to its generator, so that a dropped one is collected.

const ModuleError = require('module-error')
const { kDatabase, kNative, keyspaceOf, whenOpen } = require('./internal')

// setTimeout treats a longer delay as one millisecond.
const DELAY_MAX = 2 ** 31 - 1

// The error of abstract-level's iterators, whose class is not exported.
function abortError (cause) {
  const error = new ModuleError('Operation has been aborted', { code: 'LEVEL_ABORTED', cause })
  return Object.defineProperty(error, 'name', { value: 'AbortError' })
}

class ChangeReader {
  #level
  #sequence
  #prefix
  #wait
  #signal
  #native
  #page = { changes: [] }
  #taken = 0 // How many changes of the page the program has.
  #timer
  #hasExpired = false
  #isStopped = false
  #error // Why it has stopped, unless the program has ended the stream.
  #endStep

  constructor (level, sequence, { prefix, wait, signal }) {
    this.#level = level
    this.#sequence = sequence
    this.#prefix = prefix
    this.#wait = wait
    this.#signal = signal
  }

  get sequence () {
    return this.#sequence
  }

  get waits () {
    return this.#wait > 0
  }

  async open () {
    if (this.#signal?.aborted) this.#abort()
    if (this.#isStopped) return
    this.#signal?.addEventListener('abort', this.#abort)
    await this.#step(whenOpen(this.#level, () => {
      if (this.#isStopped) return
      const isPlain = this.#level === this.#level[kDatabase] && this.#prefix === undefined && this.#wait === undefined
      const options = isPlain ? undefined : { prefix: this.#prefix, waits: this.waits }
      this.#native = keyspaceOf(this.#level)[kNative].changes(this.#sequence, options)
      this.#level.attachResource(this)
    }))
  }

  hasChange () {
    if (this.#error) throw this.#error
    return !this.#isStopped && this.#taken < this.#page.changes.length
  }

  // The resume point stays before a change that cannot be decoded.
  take (decode) {
    const { changes, sequence } = this.#page
    const change = decode(changes[this.#taken])
    this.#sequence = ++this.#taken < changes.length ? change.sequence : sequence
    return change
  }

  // Resolves to false at the end of the stream.
  async fetch () {
    if (this.#isStopped || (this.#page.isLast && !this.waits)) return false
    this.#hasExpired = false
    if (this.waits && this.#wait < Infinity) this.#endWaitAfter(this.#wait)
    let page
    do {
      const reading = this.#native.next()
      if (this.#hasExpired) this.#native.endWait()
      page = await this.#step(reading)
      if (this.#error) throw this.#error
      if (this.#isStopped) return false
      if (page.changes.length === 0) this.#sequence = page.sequence
    } while (page.changes.length === 0 && !page.isLast)
    clearTimeout(this.#timer)
    this.#page = page
    this.#taken = 0
    return page.changes.length > 0
  }

  // Ends the stream at once, with the error if there is one.
  stop (error) {
    if (this.#isStopped) return
    this.#isStopped = true
    this.#error = error
    this.#endStep?.()
    clearTimeout(this.#timer)
    this.#signal?.removeEventListener('abort', this.#abort)
    this.#native?.close()
    this.#level.detachResource(this)
  }

  // The level calls it when it closes. A stream that does not wait still yields what it has read.
  close () {
    if (!this.waits) return this.#native.close()
    this.stop(new ModuleError('Database is not open', { code: 'LEVEL_DATABASE_NOT_OPEN' }))
  }

  #abort = () => this.stop(abortError(this.#signal.reason))

  // Resolves early if the stream stops. Promise.race with one lasting promise would leak each page.
  #step (promise) {
    return new Promise((resolve, reject) => {
      this.#endStep = resolve
      promise.then(resolve, reject)
    })
  }

  #endWaitAfter (delay) {
    const end = () => delay > DELAY_MAX ? this.#endWaitAfter(delay - DELAY_MAX) : this.#endWait()
    this.#timer = setTimeout(end, Math.min(delay, DELAY_MAX))
  }

  #endWait () {
    this.#hasExpired = true
    this.#native.endWait()
  }
}

module.exports = { ChangeReader }
