'use strict'
// SPDX-License-Identifier: Apache-2.0
//
// What the database, keyspaces and sublevels add to abstract-level's public methods.

const { AbstractLevel, AbstractSublevel } = require('abstract-level')
const { FirnChainedBatch, ownOperations } = require('./batch')
const { changesSince } = require('./changes')
const { copyBytes, copyShallow, copyProperties, copyBounds, copyEntry, copyOperations } = require('./copies')
const { kDatabase, kOpen, kOptionChecker, kPackageClass, TRANSACTION, keyspaceOf } = require('./internal')
const { kOnSum, isMerge, markMerge } = require('./merges')
const { checkLimit } = require('./option-checker')
const { PLACES, SETTINGS } = require('./option-names')
const { recordOriginals } = require('./overrides')
const { snapshotOf } = require('./snapshot')
const { exactEncoding } = require('./text')

const kOpenFailure = Symbol('openFailure')

const withoutTransaction = ({ [TRANSACTION]: transaction, ...options }) => options

// A program may use the options of its batches in a call on the sublevel that they name. The parent
// must not see that option, because it refuses a call that names another level.
const withoutSublevel = (options, level) => options?.sublevel === level ? { ...options, sublevel: undefined } : options

// A level opens later, and the caller may have wiped the archive's key by then.
const copySettings = options => copyProperties(options, SETTINGS, copyShallow)

// A subclass defines kDatabase, and kOpen in place of _open.
const firnLevel = Base => class extends Base {
  #openOptions
  #isUtf8 = this.keyEncoding().name === 'utf8' && this.valueEncoding().name === 'utf8'

  open (options) {
    options = copySettings(options)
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

  // abstract-level would defer the call too, but with arguments that the caller can still change.
  // Keys and values other than buffers stay as they are: only their encoding knows what matters in them.
  async #callWhenOpen (call, data, options, copy) {
    const args = [...data.map(copy), copyShallow(options)]
    return this.deferAsync(async () => call(...args)) // An exception would drop the rest of the queue.
  }

  #defer (method, data, options, copy = copyBytes) {
    return this.#callWhenOpen((...args) => this[method](...args), data, options, copy)
  }

  // The event follows the write, or its transaction's commit.
  #forEvent (value) {
    return ArrayBuffer.isView(value) && this.listenerCount('write') > 0 ? copyBytes(value) : value
  }

  // With a hook, put() and del() call batch() at once.
  get #defersWrites () {
    return this.status === 'opening' && this.hooks.prewrite.noop
  }

  keyEncoding (encoding) {
    return exactEncoding(super.keyEncoding(encoding))
  }

  valueEncoding (encoding) {
    return exactEncoding(super.valueEncoding(encoding))
  }

  // Without options, abstract-level skips keyEncoding() and valueEncoding(). That is faster, and safe for text.
  getSync (key, options) {
    const isText = this.#isUtf8 && typeof key === 'string' && key.isWellFormed()
    return super.getSync(key, options ?? (isText ? undefined : {}))
  }

  get (key, options) {
    return this.status === 'opening' ? this.#defer('get', [key], options) : super.get(key, options)
  }

  getMany (keys, options) {
    return this.status === 'opening' ? this.#defer('getMany', [keys], options, copyShallow) : super.getMany(keys, options)
  }

  has (key, options) {
    return this.status === 'opening' ? this.#defer('has', [key], options) : super.has(key, options)
  }

  hasMany (keys, options) {
    return this.status === 'opening' ? this.#defer('hasMany', [keys], options, copyShallow) : super.hasMany(keys, options)
  }

  put (key, value, options) {
    if (this.#defersWrites) return this.#defer('put', [key, value], options)
    return super.put(this.#forEvent(key), this.#forEvent(value), options)
  }

  del (key, options) {
    return this.#defersWrites ? this.#defer('del', [key], options) : super.del(this.#forEvent(key), options)
  }

  add (key, delta, options) {
    return this.#merge({ type: 'add', key, value: delta }, options)
  }

  async increment (key, delta = 1, options) {
    let sum
    await this.#merge({ type: 'add', key, value: delta, [kOnSum]: (value) => { sum = value } }, options)
    return typeof delta === 'number' && Number.isSafeInteger(Number(sum)) ? Number(sum) : sum
  }

  append (key, bytes, options) {
    return this.#merge({ type: 'append', key, value: bytes }, options)
  }

  async #merge (operation, options) {
    this[kDatabase][kOptionChecker].check(withoutSublevel(options, this), PLACES.merge, this)
    return this.batch([markMerge(this, operation)], options)
  }

  batch (...args) {
    if (!Array.isArray(args[0])) return super.batch(...args)
    if (args[0].some(isMerge)) return this.#batchWithMerges(...args)
    const write = (operations, options) => super.batch(this.listenerCount('write') > 0 ? operations.map(copyEntry) : operations, options)
    return this.status === 'opening' ? this.#callWhenOpen(write, [args[0]], args[1], copyOperations) : write(...args)
  }

  async #batchWithMerges (operations, options) {
    return this.batch(operations.map(operation => markMerge(this, operation)), options)
  }

  async clear (options) {
    if (this.status === 'opening') return this.#defer('clear', [], copyBounds(options))
    this[kDatabase][kOptionChecker].checkClear(withoutSublevel(options, this))
    return super.clear(copyBounds(options))
  }

  iterator (options) {
    return this.#newIterator(super.iterator, options)
  }

  keys (options) {
    return this.#newIterator(super.keys, options)
  }

  values (options) {
    return this.#newIterator(super.values, options)
  }

  #newIterator (create, options) {
    // _iterator is too late: if the iterator was deferred, an exception there makes open() fail.
    this[kDatabase][kOptionChecker].check(withoutSublevel(options, this), PLACES.iterator, this)
    checkLimit(options?.limit)
    snapshotOf(options, this[kDatabase])
    if (this.status !== 'opening') return create.call(this, options)
    // A deferred iterator keeps its encoded bounds and targets until the level is open.
    const iterator = create.call(this, copyBounds(options))
    const seek = iterator._seek
    iterator._seek = (target, seekOptions) => seek.call(iterator, copyBytes(target), seekOptions)
    return iterator
  }

  changesSince (sequence, options) {
    this[kDatabase][kOptionChecker].checkUnobserved(options, PLACES.changes)
    return changesSince(this, sequence, { ...options })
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

  // A key of the format 'utf8' may be bytes.
  prefixKey (key, format, isLocal) {
    return super.prefixKey(key, Buffer.isBuffer(key) && format === 'utf8' ? 'buffer' : format, isLocal)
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

  // The caller's operations already have an array batch's expireAfter and sublevel. The parent would
  // also give them to the operations of a hook or of a chained batch.
  async _batch (operations, options) {
    const { expireAfter, sublevel, ...forwarded } = options
    return super._batch(operations, expireAfter == null && sublevel == null ? options : forwarded)
  }
}

recordOriginals(FirnSublevel)

module.exports = { firnLevel, copySettings }
