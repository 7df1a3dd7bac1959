'use strict'
// SPDX-License-Identifier: Apache-2.0
//
// Runs the attempts of a transaction. The library decides whether the body runs again, and when it
// holds which keys, as for Database::Transact. On a cluster it also takes the holds. In a directory,
// the WriteGate does, because writes keep their call order. The limits here are the package's promises.

const { isGeneratorObject } = require('util').types
const ModuleError = require('module-error')
const { kDatabase, kNativeDatabase, kOptionChecker, kWriteGate, checkOpen, whenOpen, invalidArgument } = require('./internal')
const { ALL_KEYS, KeySet, keyspaceTag, rangeOfBounds } = require('./key-set')
const { PLACES } = require('./option-names')
const { TransactionView, kState } = require('./transaction')
const { TransactionState } = require('./transaction-state')

const ATTEMPTS_DEFAULT = 32
// With a limit up to this one, no attempt in a directory holds keys.
const OPTIMISTIC_ATTEMPTS = 4
// In a directory, later attempts hold all keys, and so does the last.
const NARROW_ATTEMPTS = 8
// A hold times out if the body waits for a write outside its transaction, which stalls writers.
const HOLD_TIMEOUTS_MAX = 3
const COMMIT_HOLD_LIMIT = 1000

const NO_KEYS = new KeySet()
const EVERY_KEY = new KeySet([ALL_KEYS])

// A generator is not iterated before the commit, which would then lack its writes.
function checkHasRun (value) {
  if (isGeneratorObject(value)) {
    throw invalidArgument("The function of transact() has returned a generator instead of doing its work, so nothing was written: define it without '*', and return an array")
  }
}

// Resolves to the body's value, or to the error and the transaction's state.
async function attemptOnce (keyspace, body, attempt) {
  checkOpen(keyspace)
  const state = new TransactionState(keyspace, attempt)
  const transaction = new TransactionView(keyspace, state) // Collecting it would discard the state.
  let hasRun = false
  try {
    const value = await body(transaction)
    checkHasRun(value)
    hasRun = true
    await state.commit(attempt.sync, attempt.holds?.takeTurn)
    return { isCommitted: true, value }
  } catch (error) {
    return { error, isConflict: hasRun && error?.code === 'FIRN_CONFLICT', state }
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

// Takes the holds of one `transact` in a directory.
class Holds {
  #gate
  #place
  #writes = NO_KEYS

  constructor (gate) {
    this.#gate = gate
    this.#place = gate.arrive()
  }

  // See TransactionState.commit.
  takeTurn = written => written.length > 0 && (this.#gate.stops(written) || this.#gate.isPausedAfter(this.#place))
    ? this.#gate.hold(NO_KEYS, new KeySet(written), COMMIT_HOLD_LIMIT, this.#place, written)
    : undefined

  // Takes the library's plan and the last attempt's writes. Returns the promise of a WriteHold, or undefined.
  take ({ reads, limit }, written, isLast, attempt) {
    const hold = (reads, writes) => this.#gate.hold(reads, writes, limit, this.#place, written)
    if (attempt > NARROW_ATTEMPTS || (reads && isLast)) return hold(EVERY_KEY, EVERY_KEY)
    if (reads === undefined) return undefined
    this.#writes = this.#writes.with(written)
    return hold(new KeySet(reads.map(range => rangeOfBounds(keyspaceTag(range.keyspace), range))), this.#writes)
  }
}

async function runAttempts (keyspace, body, sync, attempts) {
  const database = keyspace[kDatabase]
  const holds = database[kNativeDatabase].isRemote() ? undefined : new Holds(database[kWriteGate])
  for (let attempt = 1, timeouts = 0, previous, hold; ; attempt++) {
    const { isCommitted, value, error, isConflict, state } =
      await attemptOnce(keyspace, body, { sync, previous, hold, holds, isLast: attempt === attempts }).finally(() => hold?.release())
    if (isCommitted) return value
    const plan = state.native.rerun()
    if (plan === undefined) throw state.discardFailure ? Object.assign(state.discardFailure, { cause: error }) : error
    if (hold?.hasTimedOut) timeouts++
    if (attempt === attempts || timeouts === HOLD_TIMEOUTS_MAX) throw isConflict ? keptConflicting(attempt, error) : error
    previous = state
    hold = await holds?.take(plan, state.writtenRanges, attempt + 1 === attempts, attempt + 1)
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
  return whenOpen(keyspace, () => runAttempts(keyspace, body, sync, attempts))
}

module.exports = { transact }
