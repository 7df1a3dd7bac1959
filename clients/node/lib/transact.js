'use strict'
// SPDX-License-Identifier: Apache-2.0
//
// Retries a transaction that conflicts. It follows Database::Transact, which cannot run an
// asynchronous body: after a few conflicts, writes to what it has read wait, so that it commits.

const ModuleError = require('module-error')
const { kDatabase, kOptionChecker, kWriteGate, checkOpen, whenOpen, invalidArgument } = require('./internal')
const { ALL_KEYS, KeySet } = require('./key-set')
const { PLACES } = require('./option-names')
const { TransactionView, kState } = require('./transaction')
const { TransactionState } = require('./transaction-state')

const OPTIMISTIC_ATTEMPTS = 4
// Later attempts hold all keys, and so does the last.
const NARROW_ATTEMPTS = 8
const ATTEMPTS_DEFAULT = 32
// A hold times out if the body waits for a write outside its transaction, which stalls writers.
const HOLD_TIMEOUTS_MAX = 3
const HOLD_LIMIT_MIN = 1000

const NO_KEYS = new KeySet()

// Resolves to the body's value, or to the conflict, the body's duration and the transaction's state.
// An error of the body is final, whatever its code.
async function attemptOnce (keyspace, body, { sync, hold, recordsReads }) {
  checkOpen(keyspace)
  const state = new TransactionState(keyspace, hold, recordsReads)
  const transaction = new TransactionView(keyspace, state) // Collecting it would discard the state.
  const takeTurn = () => keyspace[kDatabase][kWriteGate].hold(NO_KEYS, new KeySet(state.writtenRanges), HOLD_LIMIT_MIN)
  try {
    const start = performance.now()
    const value = await body(transaction)
    const duration = performance.now() - start
    return await state.commit(sync, takeTurn).then(() => ({ value }), (error) => {
      if (error?.code !== 'FIRN_CONFLICT') throw error
      return { conflict: error, duration, state }
    })
  } finally {
    await transaction[kState].discard()
  }
}

async function retry (keyspace, body, sync, attempts) {
  const gate = keyspace[kDatabase][kWriteGate]
  let holdLimit = HOLD_LIMIT_MIN
  let reads = NO_KEYS
  let writes = NO_KEYS
  for (let attempt = 1, timeouts = 0; ; attempt++) {
    if (attempt > NARROW_ATTEMPTS || attempt === attempts) reads = writes = new KeySet([ALL_KEYS])
    const hold = attempt > OPTIMISTIC_ATTEMPTS ? await gate.hold(reads, writes, holdLimit) : undefined
    const recordsReads = attempt >= OPTIMISTIC_ATTEMPTS
    const { value, conflict, duration, state } =
      await attemptOnce(keyspace, body, { sync, hold, recordsReads }).finally(() => hold?.release())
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
    if (recordsReads) {
      reads = reads.with(state.readRanges)
      writes = writes.with(state.writtenRanges)
    }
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

module.exports = { transact }
