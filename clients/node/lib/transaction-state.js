'use strict'
// SPDX-License-Identifier: Apache-2.0
//
// The life of a transaction, from its start to its commit or discard. It is a resource of the
// database, and has no reference to the caller's objects, so that those can be garbage collected.

const ModuleError = require('module-error')
const { kDatabase, kNativeDatabase, kWriteGate, checkOpen } = require('./internal')

const noop = () => {}

function notOpen () {
  return new ModuleError('Transaction is not open: it was committed or discarded, or its database was closed', {
    code: 'FIRN_TRANSACTION_NOT_OPEN'
  })
}

class TransactionState {
  writtenRanges = []
  deletedKeys = new Set()
  hasCleared = false
  discardFailure // Why the reads from a mirror are not known to be current.
  #sync = false // Whether a write has asked for a sync.
  #database
  #hold
  #isOpen = true
  #isApplied = false // Whether the write that is starting has reached the native transaction.
  #writes = new Set() // Those that are failing, or waiting for a sublevel to open.
  #failure // Of the first write that failed.
  #iterators = []
  #events = []
  #committing
  #ending // Set once the native transaction is committed or discarded. Never rejects.

  // `attempt` is set for `transact`. It may have the WriteHold under which the transaction runs, and
  // the state of the previous attempt. The last attempt must not read stale data from a mirror.
  constructor (keyspace, attempt) {
    this.#database = keyspace[kDatabase]
    this.#hold = attempt?.hold
    checkOpen(this.#database)
    this.native = this.#database[kNativeDatabase].begin(attempt !== undefined, attempt?.previous?.native, attempt?.isLast)
    this.#database.attachResource(this)
  }

  checkOpen () {
    if (!this.#isOpen) throw notOpen()
  }

  // The commit waits for the write and fails if it does, so the caller need not await it.
  write (start) {
    if (!this.#isOpen) return Promise.reject(notOpen()) // No commit would report it.
    const outer = this.#isApplied // A hook may start another write.
    this.#isApplied = false
    const write = start()
    const settle = (error) => {
      this.#failure ??= error
      this.#writes.delete(settled)
    }
    const settled = write.then(() => settle(), settle)
    if (!this.#isApplied) this.#writes.add(settled)
    this.#isApplied = outer
    return write
  }

  // Called once the native transaction has a write, which then cannot fail.
  onApplied (ranges, sync) {
    for (const range of ranges) this.writtenRanges.push(range)
    this.#isApplied = true
    this.#sync ||= sync
  }

  addIterator (iterator) {
    this.#iterators.push(iterator)
    return iterator
  }

  afterCommit (emit) {
    this.#events.push(emit)
  }

  // If a hold would stop the commit, `takeTurn` lets it wait outside the write queue, where it
  // delays no other write. It returns the promise of a WriteHold, or undefined.
  async commit (sync, takeTurn) {
    this.checkOpen()
    this.#isOpen = false
    this.#committing = this.#commit(sync, takeTurn)
    await this.#committing
  }

  // Takes its place among the database's writes before the first await, unless a sublevel is opening.
  // Holding the place then could deadlock, because the sublevel may wait for a later write or close.
  async #commit (sync, takeTurn) {
    const gate = this.#hold === undefined ? this.#database[kWriteGate] : undefined
    let turn
    try {
      if (this.#writes.size > 0) await Promise.all(this.#writes)
      const waiting = gate && takeTurn?.(this.writtenRanges)
      if (waiting) turn = await waiting
      if (this.#ending) throw notOpen()
      if (this.#failure) throw this.#failure
      const passesQueue = gate === undefined || turn?.hasPassedQueue
      if (!passesQueue) gate.admit(() => this.writtenRanges)
      const committed = this.native.commit(this.#sync || sync, passesQueue)
      this.#end(committed)
      await committed
      for (const emit of this.#events.splice(0)) emit()
    } finally {
      turn?.release()
      await this.#closeWithIterators()
    }
  }

  // Does not stop a commit.
  async discard () {
    await (this.#committing?.catch(noop) ?? this.#closeWithIterators())
  }

  // Called once nothing can commit the transaction. Its iterators may still be in use.
  abandon () {
    if (this.#isOpen) this.close()
  }

  // The database calls this as it closes. It must wait for no sublevel, because one that is opening
  // waits for the database.
  close () {
    this.#isOpen = false
    if (!this.#ending) this.#end(this.native.discard().catch((error) => { this.discardFailure = error }))
    return this.#ending
  }

  #end (ended) {
    this.#ending = ended.catch(noop).then(() => {
      this.#hold?.release()
      this.#database.detachResource(this)
    })
  }

  async #closeWithIterators () {
    await Promise.all([this.close(), ...this.#iterators.splice(0).map(iterator => iterator.close())])
  }
}

module.exports = { TransactionState }
