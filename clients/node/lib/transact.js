'use strict'
// SPDX-License-Identifier: Apache-2.0
//
// Retries a transaction that conflicts. It follows Database::Transact, which cannot run an
// asynchronous body: after a few conflicts, other writes wait, so that the transaction commits.

const ModuleError = require('module-error')
const { kDatabase, kNativeDatabase, kOptionChecker, checkOpen, whenOpen, invalidArgument } = require('./internal')
const { PLACES } = require('./option-names')
const { TransactionView, kState } = require('./transaction')
const { TransactionState } = require('./transaction-state')

const OPTIMISTIC_ATTEMPTS = 4
const ATTEMPTS_DEFAULT = 32
// A hold times out if the body waits for a write outside its transaction, which stalls all writers.
const HOLD_TIMEOUTS_MAX = 3
const HOLD_LIMIT_MIN = 1000

const holdCounts = new WeakMap() // By database: the holds that are queued or in effect.

const hasWriteHold = database => holdCounts.get(database) > 0

// Keeps the database's writes waiting until it is released or times out.
class WriteHold {
  hasTimedOut = false
  #database
  #timer

  // Waits for the earlier writes and holds.
  static async take (database, limit) {
    holdCounts.set(database, (holdCounts.get(database) ?? 0) + 1)
    await database[kNativeDatabase].holdWrites()
    return new WriteHold(database, limit)
  }

  constructor (database, limit) {
    this.#database = database
    this.#timer = setTimeout(() => {
      this.hasTimedOut = true
      this.release()
    }, limit)
  }

  release () {
    if (this.#database === undefined) return
    clearTimeout(this.#timer)
    holdCounts.set(this.#database, holdCounts.get(this.#database) - 1)
    this.#database[kNativeDatabase].resumeWrites()
    this.#database = undefined
  }
}

// Resolves to the body's value, or to the conflict and the body's duration. An error of the body is
// final, whatever its code.
async function attemptOnce (keyspace, body, sync, hold) {
  checkOpen(keyspace)
  const transaction = new TransactionView(keyspace, new TransactionState(keyspace, hold))
  try {
    const start = performance.now()
    const value = await body(transaction)
    const duration = performance.now() - start
    return await transaction[kState].commit(sync).then(() => ({ value }), (error) => {
      if (error?.code !== 'FIRN_CONFLICT') throw error
      return { conflict: error, duration }
    })
  } finally {
    await transaction[kState].discard()
  }
}

async function retry (keyspace, body, sync, attempts) {
  let holdLimit = HOLD_LIMIT_MIN
  for (let attempt = 1, timeouts = 0; ; attempt++) {
    const hold = attempt > OPTIMISTIC_ATTEMPTS ? await WriteHold.take(keyspace[kDatabase], holdLimit) : undefined
    const { value, conflict, duration } = await attemptOnce(keyspace, body, sync, hold).finally(() => hold?.release())
    if (conflict === undefined) return value
    if (hold?.hasTimedOut) timeouts++
    if (attempt === attempts || timeouts === HOLD_TIMEOUTS_MAX) {
      const advice = hold === undefined
        ? "raise the option 'attempts'"
        : 'it must not read what expires meanwhile, or what it changes outside the transaction'
      throw new ModuleError(`The transaction conflicted in each of ${attempt} attempt(s): ${advice}`, {
        code: 'FIRN_CONFLICT',
        cause: conflict
      })
    }
    holdLimit = Math.max(holdLimit, 2 * duration)
  }
}

function transact (keyspace, body, options) {
  if (typeof body !== 'function') throw invalidArgument("The first argument 'body' must be a function")
  keyspace[kDatabase][kOptionChecker].checkUnobserved(options, PLACES.transact)
  const attempts = options?.attempts ?? ATTEMPTS_DEFAULT
  if (!Number.isSafeInteger(attempts) || attempts < 1) {
    throw invalidArgument("The option 'attempts' must be a positive integer")
  }
  const sync = options?.sync
  return whenOpen(keyspace, () => retry(keyspace, body, sync, attempts))
}

module.exports = { transact, hasWriteHold }
