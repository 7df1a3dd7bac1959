'use strict'
// SPDX-License-Identifier: Apache-2.0
//
// Retries a transaction that conflicts. It follows Database::Transact, which cannot run an
// asynchronous body: after a few conflicts, writes to what it has read wait, so that it commits.
// In a directory, the WriteGate holds them back. A cluster has its own holds, which the library takes.

const { isGeneratorObject } = require('util').types
const ModuleError = require('module-error')
const { kDatabase, kNativeDatabase, kOptionChecker, kWriteGate, checkOpen, whenOpen, invalidArgument } = require('./internal')
const { ALL_KEYS, KeySet } = require('./key-set')
const { PLACES } = require('./option-names')
const { TransactionView, kState } = require('./transaction')
const { TransactionState } = require('./transaction-state')

const OPTIMISTIC_ATTEMPTS = 4
// Later attempts hold the bounds of their scans, instead of what they have read and a margin.
const MARGIN_ATTEMPTS = 6
// Later attempts hold all keys, and so does the last.
const NARROW_ATTEMPTS = 8
const ATTEMPTS_DEFAULT = 32
// A hold times out if the body waits for a write outside its transaction, which stalls writers.
const HOLD_TIMEOUTS_MAX = 3
const HOLD_LIMIT_MIN = 1000

const NO_KEYS = new KeySet()

// A generator is not iterated before the commit. After real work, it may be an ordinary result.
function checkHasRun (value, state) {
  if (!isGeneratorObject(value)) return
  if (!state.isUsed) {
    throw invalidArgument("The function of transact() has returned a generator instead of doing its work, so nothing was written: define it without '*'")
  }
  process.emitWarning('The function of transact() has returned a generator, whose work is not part of the transaction: return an array', { code: 'FIRN_DEFERRED_WORK' })
}

// Resolves to the body's value, or to the error, the transaction's state and the body's duration.
async function attemptOnce (keyspace, body, attempt) {
  checkOpen(keyspace)
  const state = new TransactionState(keyspace, attempt)
  const transaction = new TransactionView(keyspace, state) // Collecting it would discard the state.
  let duration
  try {
    const start = performance.now()
    const value = await body(transaction)
    checkHasRun(value, state)
    duration = performance.now() - start
    await state.commit(attempt.sync, attempt.takeTurn)
    return { isCommitted: true, value }
  } catch (error) {
    return { error, isConflict: duration !== undefined && error?.code === 'FIRN_CONFLICT', duration, state }
  } finally {
    await transaction[kState].discard()
  }
}

function keptConflicting (attempts, cause) {
  const advice = attempts <= OPTIMISTIC_ATTEMPTS
    ? "raise the option 'attempts'"
    : 'it must not read what expires meanwhile, or what it changes outside the transaction'
  return new ModuleError(`The transaction conflicted in each of ${attempts} attempt(s): ${advice}`, { code: 'FIRN_CONFLICT', cause })
}

// Also reruns a body that has failed after its snapshot was lost.
async function retryOnCluster (keyspace, body, sync, attempts) {
  for (let attempt = 1, previous; ; attempt++) {
    const { isCommitted, value, error, isConflict, state } = await attemptOnce(keyspace, body, { sync, previous })
    if (isCommitted) return value
    if (!state.native.shouldRerun()) throw error
    if (attempt === attempts) throw isConflict ? keptConflicting(attempt, error) : error
    previous = state
  }
}

// An error of the body is final, whatever its code.
async function retryInDirectory (keyspace, body, sync, attempts) {
  const gate = keyspace[kDatabase][kWriteGate]
  const place = gate.arrive()
  const takeTurn = written => written.length > 0 && (gate.stops(written) || gate.isPausedAfter(place))
    ? gate.hold(NO_KEYS, new KeySet(written), HOLD_LIMIT_MIN, place, written)
    : undefined
  let holdLimit = HOLD_LIMIT_MIN
  let reads = NO_KEYS
  let writes = NO_KEYS
  let lastWritten
  for (let attempt = 1, timeouts = 0; ; attempt++) {
    if (attempt > NARROW_ATTEMPTS || attempt === attempts) reads = writes = new KeySet([ALL_KEYS])
    const hold = attempt > OPTIMISTIC_ATTEMPTS ? await gate.hold(reads, writes, holdLimit, place, lastWritten) : undefined
    const recordsReads = attempt >= OPTIMISTIC_ATTEMPTS
    const { isCommitted, value, error, isConflict, duration, state } =
      await attemptOnce(keyspace, body, { sync, hold, recordsReads, takeTurn }).finally(() => hold?.release())
    if (isCommitted) return value
    if (!isConflict) throw error
    if (hold?.hasTimedOut) timeouts++
    if (attempt === attempts || timeouts === HOLD_TIMEOUTS_MAX) throw keptConflicting(attempt, error)
    holdLimit = Math.max(holdLimit, 2 * duration)
    if (recordsReads) {
      const extraBytes = attempt < MARGIN_ATTEMPTS ? attempt - OPTIMISTIC_ATTEMPTS : Infinity
      reads = reads.with(state.readRanges.concat(state.scans.map(getRange => getRange(extraBytes))))
      lastWritten = state.writtenRanges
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
  return whenOpen(keyspace, () => {
    const retry = keyspace[kDatabase][kNativeDatabase].isRemote() ? retryOnCluster : retryInDirectory
    return retry(keyspace, body, sync, attempts)
  })
}

module.exports = { transact }
