'use strict'
// SPDX-License-Identifier: Apache-2.0
//
// Batches. An operation names another keyspace, or a sublevel of one, in its option `sublevel`.
// abstract-level then encodes its key and value for that level, but adds no prefix.

const { AbstractChainedBatch } = require('abstract-level')
const { copyBytes } = require('./copies')
const { kDatabase, kNative, kOptionChecker, keyspaceOf, checkOpen, invalidArgument } = require('./internal')
const { markMerge, unmarkMerge } = require('./merges')
const { PLACES } = require('./option-names')
const { toExpireAfter } = require('./option-values')

// Marks a chained delete with its level, if that is neither the batch's nor a descendant of it.
const kOutsideTarget = Symbol('outsideTarget')

// Completes the operations' keys and types. Returns their native keyspaces and times to live as sparse
// arrays, and whether an operation asks for a sync.
function prepareOperations (operations, database) {
  const checker = database[kOptionChecker]
  const prepared = { keyspaces: undefined, lifetimes: undefined, sync: false }
  for (let i = 0; i < operations.length; i++) {
    const operation = operations[i] = unmarkMerge(operations[i])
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

function isWithin (level, ancestor) {
  while (level != null && level !== ancestor) level = level.parent
  return level === ancestor
}

const haveSameKeys = (a, b) => keyspaceOf(a) === keyspaceOf(b) && a.prefix === b.prefix

// Unlike copyBytes, it uses Node's pool, which is faster for small buffers.
const copyEncoded = data => data instanceof Uint8Array ? Buffer.from(data) : copyBytes(data)

class FirnChainedBatch extends AbstractChainedBatch {
  #operations = []
  #targets = new Set() // The levels of the caller's operations.
  #isObserved // If so, abstract-level keeps the arguments, for the event and in a hook's operations.

  constructor (db) {
    super(db, { add: true })
    this.#isObserved = db.listenerCount('write') > 0 || !db.hooks.prewrite.noop
  }

  put (key, value, options) {
    this.#targets.add(options?.sublevel ?? this.db)
    return this.#isObserved ? super.put(copyBytes(key), copyBytes(value), options) : super.put(key, value, options)
  }

  add (key, delta, options) {
    return this.put(key, '', markMerge(this.db, { ...options, type: 'add', value: delta }))
  }

  append (key, bytes, options) {
    return this.put(key, '', markMerge(this.db, { ...options, type: 'append', value: bytes }))
  }

  // abstract-level 3.1 takes any sublevel for a descendant here, and so would delete the wrong key.
  del (key, options) {
    if (this.#isObserved) key = copyBytes(key)
    const target = options?.sublevel ?? this.db
    this.#targets.add(target)
    return super.del(key, isWithin(target, this.db) ? options : { ...options, [kOutsideTarget]: target })
  }

  _add (operation) {
    if (operation[kOutsideTarget] !== undefined) {
      const { [kOutsideTarget]: target, ...unmarked } = operation // A parent may contain the target.
      operation = unmarked
      if (operation.sublevel == null) {
        operation.sublevel = target
        operation.key = operation.key.slice(this.db.prefixKey(target.prefix ?? '', 'utf8', true).length)
      }
    }
    // The caller, or its encoding, may reuse a buffer for the next operation.
    operation.key = copyEncoded(operation.key)
    if (operation.type === 'put') operation.value = copyEncoded(operation.value)
    this.#operations.push(operation)
  }

  _clear () {
    this.#operations = []
    this.#targets.clear()
  }

  async _write (options) {
    const { sublevel } = options
    const isRedundant = sublevel != null && this.#targets.values().every(target => haveSameKeys(target, sublevel))
    this.db[kDatabase][kOptionChecker].check(isRedundant ? { ...options, sublevel: undefined } : options, PLACES.chainedWrite)
    return this.db._batch(this.#operations, options) // batch() would encode them again.
  }
}

// Returns the operations of a write event without those outside the level, most of which are holes.
const ownOperations = operations => operations.filter(operation => operation[kOutsideTarget] === undefined).map(unmarkMerge)

module.exports = { FirnChainedBatch, prepareOperations, ownOperations }
