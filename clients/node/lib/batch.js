'use strict'
// SPDX-License-Identifier: Apache-2.0
//
// Batches. An operation names another keyspace, or a sublevel of one, in its option `sublevel`.
// abstract-level then encodes its key and value for that level, but adds no prefix.

const { AbstractChainedBatch } = require('abstract-level')
const { kDatabase, kNative, kOptionChecker, keyspaceOf, checkOpen, invalidArgument } = require('./internal')
const { PLACES } = require('./option-names')
const { toExpireAfter } = require('./option-values')

// Marks a chained delete with its keyspace, if that is not the batch's.
const kOtherKeyspace = Symbol('otherKeyspace')

// Completes the operations' keys. Returns their native keyspaces and times to live as sparse arrays,
// and whether an operation asks for a sync.
function prepareOperations (operations, database) {
  const checker = database[kOptionChecker]
  const prepared = { keyspaces: undefined, lifetimes: undefined, sync: false }
  for (let i = 0; i < operations.length; i++) {
    const operation = operations[i]
    checker.check(operation, PLACES.batch)
    if (operation.sync) prepared.sync = true
    if (operation.expireAfter != null) {
      prepared.lifetimes ??= []
      prepared.lifetimes[i] = toExpireAfter(operation.expireAfter)
    }
    if (operation.sublevel != null) {
      const keyspace = keyspaceOf(operation.sublevel)
      if (keyspace[kDatabase] !== database) {
        throw invalidArgument("The option 'sublevel' must be a sublevel or keyspace of this database")
      }
      checkOpen(keyspace)
      operation.key = operation.sublevel.prefixKey(operation.key, operation.keyEncoding, false)
      prepared.keyspaces ??= []
      prepared.keyspaces[i] = keyspace[kNative]
    }
  }
  return prepared
}

// abstract-level 3.1 takes the sublevel of a chained del() for a descendant, and so would delete the
// key in the wrong keyspace.
class FirnChainedBatch extends AbstractChainedBatch {
  #operations = []

  constructor (db) {
    super(db, { add: true })
  }

  del (key, options) {
    const keyspace = keyspaceOf(options?.sublevel ?? this.db)
    return super.del(key, keyspace === keyspaceOf(this.db) ? options : { ...options, [kOtherKeyspace]: keyspace })
  }

  _add (operation) {
    if (operation[kOtherKeyspace] !== undefined && operation.sublevel == null) {
      operation.sublevel = operation[kOtherKeyspace]
      operation.key = operation.key.slice(this.db.prefixKey('', 'utf8', true).length)
    }
    this.#operations.push(operation)
  }

  _clear () {
    this.#operations = []
  }

  async _write (options) {
    this.db[kDatabase][kOptionChecker].check(options, PLACES.chainedWrite)
    return this.db._batch(this.#operations, options) // batch() would encode them again.
  }
}

// Returns the operations of a write event without those of other keyspaces, most of which are holes.
const ownOperations = operations => operations.filter(operation => operation[kOtherKeyspace] === undefined)

module.exports = { FirnChainedBatch, prepareOperations, ownOperations }
