'use strict'
// SPDX-License-Identifier: Apache-2.0
//
// The methods of a transaction. Each calls the level's own method with an option that names the
// transaction, so encodings, prefixes and hooks apply as usual.

const { kDatabase, kOptionChecker, TRANSACTION, keyspaceOf, invalidArgument } = require('./internal')
const { checkClearArgument } = require('./option-checker')
const { PLACES } = require('./option-names')
const { checkNoOverrides } = require('./overrides')
const { TransactionState } = require('./transaction-state')

const kState = Symbol('state')

const abandoned = new FinalizationRegistry(state => state.abandon())

// A transaction's operations on one level.
class TransactionView {
  #level
  #owner // The first view. The transaction is discarded once that is unreachable.

  constructor (level, state, owner) {
    this.#level = level
    this.#owner = owner ?? this
    this[kState] = state
    this[kDatabase] = keyspaceOf(level)[kDatabase]
    if (owner === undefined) abandoned.register(this, state)
  }

  keyspace (level, options) {
    this[kDatabase][kOptionChecker].checkUnobserved(options, PLACES.view)
    if (typeof level?.iterator !== 'function' || keyspaceOf(level)[kDatabase] !== this[kDatabase]) {
      throw invalidArgument("The first argument must be the transaction's database, or one of its keyspaces or sublevels")
    }
    return new TransactionView(level, this[kState], this.#owner)
  }

  #options (options) {
    this[kState].checkOpen()
    checkNoOverrides(this.#level)
    if (options?.snapshot != null) {
      throw invalidArgument("The option 'snapshot' has no effect in a transaction, which has its own: remove it")
    }
    if (options?.sublevel != null) {
      throw invalidArgument("The option 'sublevel' has no effect in a transaction: pass the sublevel to keyspace()")
    }
    return { ...options, [TRANSACTION]: this[kState] }
  }

  async get (key, options) {
    return this.#level.get(key, this.#options(options))
  }

  async getMany (keys, options) {
    return this.#level.getMany(keys, this.#options(options))
  }

  async has (key, options) {
    return this.#level.has(key, this.#options(options))
  }

  async hasMany (keys, options) {
    return this.#level.hasMany(keys, this.#options(options))
  }

  iterator (options) {
    return this[kState].addIterator(this.#level.iterator(this.#options(options)))
  }

  keys (options) {
    return this[kState].addIterator(this.#level.keys(this.#options(options)))
  }

  values (options) {
    return this[kState].addIterator(this.#level.values(this.#options(options)))
  }

  put (key, value, options) {
    return this[kState].write(async () => this.#level.put(key, value, this.#options(options)))
  }

  del (key, options) {
    return this[kState].write(async () => this.#level.del(key, this.#options(options)))
  }

  add (key, delta, options) {
    return this[kState].write(async () => this.#level.batch([{ type: 'add', key, value: delta }], this.#options(options)))
  }

  append (key, bytes, options) {
    return this[kState].write(async () => this.#level.batch([{ type: 'append', key, value: bytes }], this.#options(options)))
  }

  clear (options) {
    return this[kState].write(async () => {
      checkClearArgument(options)
      if (Number.isInteger(options?.limit) && options.limit >= 0) {
        throw invalidArgument("A transaction's clear() has no option 'limit': read the keys, and delete each")
      }
      return this.#level.clear(this.#options(options))
    })
  }
}

// A transaction that the caller ends.
class Transaction extends TransactionView {
  constructor (keyspace) {
    super(keyspace, new TransactionState(keyspace))
  }

  async commit (options) {
    this[kDatabase][kOptionChecker].checkUnobserved(options, PLACES.commit)
    return this[kState].commit(options?.sync)
  }

  async discard () {
    return this[kState].discard()
  }

  [Symbol.asyncDispose] () {
    return this.discard()
  }
}

module.exports = { Transaction, TransactionView, kState }
