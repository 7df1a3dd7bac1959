'use strict'
// SPDX-License-Identifier: Apache-2.0
//
// What the database, keyspaces and sublevels add to abstract-level's public methods.

const { AbstractLevel, AbstractSublevel } = require('abstract-level')
const { FirnChainedBatch, ownOperations } = require('./batch')
const { kDatabase, kOpen, kOptionChecker, kPackageClass, TRANSACTION, keyspaceOf } = require('./internal')
const { PLACES, SETTINGS } = require('./option-names')
const { recordOriginals } = require('./overrides')
const { snapshotOf } = require('./snapshot')

const kOpenFailure = Symbol('openFailure')

const withoutTransaction = ({ [TRANSACTION]: transaction, ...options }) => options

// A program may use the options of its batches in a call on the sublevel that they name. The parent
// must not see that option, because it refuses a call that names another level.
const withoutSublevel = (options, level) => options?.sublevel === level ? { ...options, sublevel: undefined } : options

// A subclass defines kDatabase, and kOpen in place of _open.
const firnLevel = Base => class extends Base {
  #openOptions

  open (options) {
    const opened = super.open(options)
    if (SETTINGS.every(name => options?.[name] == null)) return opened
    const given = { ...options }
    return opened.then(() => this[kDatabase][kOptionChecker].checkSettingsInEffect(given, this.#openOptions ?? given))
  }

  async _open (options) {
    this.#openOptions = options
    this[kOpenFailure] = undefined
    try {
      await this[kOpen](options)
    } catch (error) {
      this[kOpenFailure] = error
      throw error
    }
  }

  // An operation that waited for a failed open gets its cause, such as a refused option.
  deferAsync (work, options) {
    return super.deferAsync(work, options).catch((error) => {
      const cause = keyspaceOf(this)[kOpenFailure] ?? this[kOpenFailure]
      if (error?.code === 'LEVEL_DATABASE_NOT_OPEN' && cause) error.cause ??= cause
      throw error
    })
  }

  // abstract-level replaces any limit that is not an integer with "none".
  async clear (options) {
    const limit = options?.limit
    if (!Number.isInteger(limit) && limit !== Infinity) this[kDatabase][kOptionChecker].ignoreValue('limit', limit, 'an integer')
    return super.clear(options)
  }

  iterator (options) {
    return super.iterator(this.#checkIterator(options))
  }

  keys (options) {
    return super.keys(this.#checkIterator(options))
  }

  values (options) {
    return super.values(this.#checkIterator(options))
  }

  // _iterator is too late: if the iterator was deferred, an exception there makes open() fail.
  #checkIterator (options) {
    this[kDatabase][kOptionChecker].check(withoutSublevel(options, this), PLACES.iterator, this)
    snapshotOf(options, this[kDatabase])
    return options
  }

  _chainedBatch () {
    return new FirnChainedBatch(this)
  }

  _sublevel (name, options) {
    this[kDatabase][kOptionChecker].checkNewSublevel(options)
    return new FirnSublevel(this, name, options)
  }

  attachResource (resource) {
    super.attachResource(resource)
    if (resource instanceof AbstractLevel) this[kDatabase][kOptionChecker].addLevel(resource)
  }

  detachResource (resource) {
    super.detachResource(resource)
    this[kDatabase][kOptionChecker].deleteLevel(resource)
  }

  // A transaction's events wait for its commit.
  emit (event, ...args) {
    if (event === 'write' && Array.isArray(args[0])) {
      const operations = ownOperations(args[0])
      const transaction = operations[0]?.[TRANSACTION]
      if (transaction === undefined) return operations.length > 0 && super.emit(event, operations)
      transaction.afterCommit(() => super.emit(event, operations.map(withoutTransaction)))
    } else if (event === 'clear' && args[0]?.[TRANSACTION] !== undefined) {
      args[0][TRANSACTION].afterCommit(() => super.emit(event, withoutTransaction(args[0])))
    } else {
      return super.emit(event, ...args)
    }
    return false
  }
}

class FirnSublevel extends firnLevel(AbstractSublevel) {
  constructor (parent, name, options) {
    super(parent, name, options)
    this[kDatabase] = parent[kDatabase]
  }

  get [kPackageClass] () {
    return true
  }

  async [kOpen] (options) {
    this[kDatabase][kOptionChecker].check(options, PLACES.sublevel, this)
    return AbstractSublevel.prototype._open.call(this, options)
  }

  _get (key, options) { return super._get(key, withoutSublevel(options, this)) }
  _getSync (key, options) { return super._getSync(key, withoutSublevel(options, this)) }
  _getMany (keys, options) { return super._getMany(keys, withoutSublevel(options, this)) }
  _has (key, options) { return super._has(key, withoutSublevel(options, this)) }
  _hasMany (keys, options) { return super._hasMany(keys, withoutSublevel(options, this)) }
  _put (key, value, options) { return super._put(key, value, withoutSublevel(options, this)) }
  _del (key, options) { return super._del(key, withoutSublevel(options, this)) }
  _iterator (options) { return super._iterator(withoutSublevel(options, this)) }
  _keys (options) { return super._keys(withoutSublevel(options, this)) }
  _values (options) { return super._values(withoutSublevel(options, this)) }

  // The database cannot tell the sublevel's bounds from the caller's.
  async _clear (options) {
    options = withoutSublevel(options, this)
    this[kDatabase][kOptionChecker].check(options, PLACES.clear)
    return super._clear(options)
  }

  // The caller's operations already have the batch's expireAfter. The parent would also give it to
  // those that a hook has added.
  async _batch (operations, options) {
    return super._batch(operations, options.expireAfter == null ? options : { ...options, expireAfter: undefined })
  }
}

recordOriginals(FirnSublevel)

module.exports = { firnLevel }
