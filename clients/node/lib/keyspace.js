'use strict'
// SPDX-License-Identifier: Apache-2.0
//
// Implements abstract-level's private API on a native keyspace.

const { AbstractLevel } = require('abstract-level')
const { prepareOperations } = require('./batch')
const { bulkLoad } = require('./bulk-load')
const {
  kAfterWrites, kDatabase, kNative, kNativeDatabase, kOpen, kOptionChecker, kPackageClass, kTag, kWaiting, kWriteGate,
  TRANSACTION, keyspaceOf, checkOpen, whenOpen, invalidArgument
} = require('./internal')
const { FirnIterator } = require('./iterator')
const { keyspaceTag, rangeOfKey, rangeOfBounds } = require('./key-set')
const { firnLevel } = require('./level')
const { kOnSum } = require('./merges')
const { PLACES } = require('./option-names')
const { toExpireAfter, toKeyspaceOptions } = require('./option-values')
const { recordOriginals } = require('./overrides')
const { FirnSnapshot, snapshotOf } = require('./snapshot')
const { paced } = require('./pacing')
const { withKey } = require('./text')
const { transact } = require('./transact')
const { Transaction, kState } = require('./transaction')

const isText = options => options.valueEncoding === 'utf8'
const valueOf = (key, value, options) => isText(options) ? withKey(value, key) : value

// Resolves to the time at which a stored key expires.
async function expiryOf (keyspace, key) {
  const scan = keyspace[kNative].scan({ gte: key, lte: key, expiry: true, keyEncoding: 'buffer', valueEncoding: 'buffer' })
  try {
    const [entry] = await scan.next(1)
    return entry?.[2]?.getTime() ?? Infinity
  } finally {
    scan.close()
  }
}

// Its third element lets the WriteGate look up the expiry of the key.
function rangeOfRenewal (keyspace, key) {
  const kept = typeof key === 'string' ? key : Buffer.from(key) // The caller may reuse its bytes.
  return [...rangeOfKey(keyspace[kTag], key), () => expiryOf(keyspace, kept)]
}

// A put can extend the life of its key. A merge keeps the stored expiry, unless it follows a delete.
// `earlier` has the deletes of a transaction, and gets those of these writes.
function rangesOfWrites (level, operations, earlier) {
  const { deletedKeys, hasCleared } = earlier ?? { deletedKeys: new Set(), hasCleared: false }
  return operations.map(({ type, key, sublevel }) => {
    const keyspace = keyspaceOf(sublevel ?? level)
    const range = rangeOfKey(keyspace[kTag], key)
    if (type === 'del') deletedKeys.add(range[0])
    const renews = type === 'put' || (type !== 'del' && (hasCleared || deletedKeys.has(range[0])))
    return renews ? rangeOfRenewal(keyspace, key) : range
  })
}

// The database's own keys, or those of a named keyspace. A subclass sets kNative when it opens.
class BaseKeyspace extends firnLevel(AbstractLevel) {
  constructor (options) {
    super({
      encodings: { buffer: true, utf8: true },
      has: true,
      createIfMissing: true,
      errorIfExists: true,
      explicitSnapshots: true,
      getSync: true,
      additionalMethods: { approximateSize: true, compactRange: true }
    }, options)
  }

  // Checks an operation's options. Returns its transaction, if any.
  #check (options, place) {
    this[kDatabase][kOptionChecker].check(options, place)
    return options[TRANSACTION]
  }

  #read (method, keys, options) {
    return this[kNative][method](keys, snapshotOf(options, this[kDatabase]), options.fillCache !== false, isText(options))
  }

  async _get (key, options) {
    const transaction = this.#check(options, PLACES.read)
    if (!transaction) return valueOf(key, await paced(this, this.#read('get', key, options)), options)
    return valueOf(key, (await paced(this, transaction.native.getMany(this[kNative], [key], isText(options))))[0], options)
  }

  _getSync (key, options) {
    this.#check(options, PLACES.read)
    return valueOf(key, this.#read('getSync', key, options), options)
  }

  async _getMany (keys, options) {
    const transaction = this.#check(options, PLACES.read)
    const read = transaction ? transaction.native.getMany(this[kNative], keys, isText(options)) : this.#read('getMany', keys, options)
    return (await paced(this, read)).map((value, i) => valueOf(keys[i], value, options))
  }

  async _has (key, options) {
    return (await this._hasMany([key], options))[0]
  }

  async _hasMany (keys, options) {
    const transaction = this.#check(options, PLACES.read)
    if (!transaction) return paced(this, this.#read('hasMany', keys, options))
    return paced(this, transaction.native.hasMany(this[kNative], keys))
  }

  async _put (key, value, options) {
    const transaction = this.#check(options, PLACES.put)
    if (transaction) return this.#write([{ type: 'put', key, value, expireAfter: options.expireAfter }], options)
    this[kDatabase][kWriteGate].admit(() => [rangeOfRenewal(this, key)])
    return this[kNative].put(key, value, options.sync, toExpireAfter(options.expireAfter))
  }

  async _del (key, options) {
    const transaction = this.#check(options, PLACES.del)
    if (transaction) return this.#write([{ type: 'del', key }], options)
    this[kDatabase][kWriteGate].admit(() => [rangeOfKey(this[kTag], key)])
    return this[kNative].del(key, options.sync)
  }

  // abstract-level has copied the options to each operation.
  async _batch (operations, options) {
    return this.#write(operations, options)
  }

  #write (operations, options) {
    const onSum = operations[0]?.[kOnSum]
    const { keyspaces, lifetimes, sync } = prepareOperations(operations, this[kDatabase])
    const transaction = options[TRANSACTION]
    const getRanges = () => rangesOfWrites(this, operations, transaction)
    if (!transaction) {
      this[kDatabase][kWriteGate].admit(getRanges)
      if (onSum) return this[kNative].increment(operations, keyspaces, lifetimes, options.sync).then(onSum)
      return this[kNative].write(operations, keyspaces, lifetimes, sync || options.sync)
    }
    transaction.native.write(operations, keyspaces, lifetimes, this[kNative])
    transaction.onApplied(getRanges(), sync || options.sync)
  }

  async _clear (options) {
    const transaction = this.#check(options, PLACES.clear)
    const getRanges = () => [rangeOfBounds(this[kTag], options)]
    if (!transaction) {
      this[kDatabase][kWriteGate].admit(getRanges)
      return this[kNative].clear(options, snapshotOf(options, this[kDatabase]))
    }
    transaction.native.clear(this[kNative], options)
    transaction.onApplied(getRanges(), options.sync)
    transaction.hasCleared = true
  }

  _iterator (options) {
    const scan = options[TRANSACTION]?.native.scan(this[kNative], options) ??
      this[kNative].scan(options, snapshotOf(options, this[kDatabase]))
    return new FirnIterator(this, options, scan)
  }

  _snapshot (options) {
    return new FirnSnapshot(options, this[kDatabase], this[kNative].snapshot())
  }

  // Calls `work` after the writes that were called before it. _close must await kWaiting.
  [kAfterWrites] (work) {
    return whenOpen(this, () => {
      this[kWaiting] = this[kDatabase][kWriteGate].afterWrites()
      return this[kWaiting].then(work)
    })
  }

  async transaction (options) {
    this[kDatabase][kOptionChecker].checkUnobserved(options, PLACES.transaction)
    return whenOpen(this, () => {
      const transaction = new Transaction(this)
      const isRemote = this[kDatabase][kNativeDatabase].isRemote()
      const started = () => transaction // Its reads report a failure.
      return isRemote ? transaction[kState].native.started().then(started, started) : transaction
    })
  }

  async bulkLoad (entries, options) {
    this[kDatabase][kOptionChecker].checkUnobserved(options, PLACES.bulkLoad)
    const encodings = { ...options }
    return whenOpen(this, () => bulkLoad(this, entries, encodings))
  }

  async transact (body, options) {
    return transact(this, body, options)
  }

  // Estimates the bytes that the keys in [start, end) use on disk and in memory.
  async approximateSize (start, end, options) {
    return this.#withRange(start, end, options, range => this[kNative].estimate(...range))
  }

  // Compacts the range and its blob files, to reclaim space and speed up reads.
  async compactRange (start, end, options) {
    return this.#withRange(start, end, options, range => this[kAfterWrites](() => this[kNative].compact(...range)))
  }

  #withRange (start, end, options, work) {
    if (start === undefined || end === undefined) {
      throw invalidArgument("The arguments 'start' and 'end' are required")
    }
    this.#check(options ?? {}, PLACES.range)
    const encoding = this.keyEncoding(options?.keyEncoding)
    const range = [start, end].map(key => Buffer.from(encoding.encode(key))) // The caller may reuse its buffers.
    return whenOpen(this, () => work(range))
  }
}

recordOriginals(BaseKeyspace)

// Unlike a sublevel, it has no parent: its operations reach neither the database's hooks nor its
// listeners.
class FirnKeyspace extends BaseKeyspace {
  #name

  constructor (database, name, options) {
    super(options)
    this[kDatabase] = database
    this[kTag] = keyspaceTag(name)
    this.#name = name
  }

  get [kPackageClass] () {
    return true
  }

  get name () {
    return this.#name
  }

  async [kOpen] (options) {
    const database = this[kDatabase]
    database[kOptionChecker].check(options, PLACES.keyspace, this)
    const nativeOptions = toKeyspaceOptions(options)
    const open = () => database[kNativeDatabase].openKeyspace(this.#name, nativeOptions)
    // A new default expiry must not apply to earlier puts. Under a hold, though, the caller may be the
    // transaction that those puts wait for.
    const followsWrites = nativeOptions.expireAfter !== undefined && !database[kWriteGate].hasHolds
    this[kNative] = await (followsWrites ? database[kAfterWrites](open) : whenOpen(database, open))
    if (database.status !== 'open') await this[kNative].close()
    checkOpen(database)
    database.attachResource(this)
  }

  async _close () {
    await this[kWaiting]
    await this[kNative].close()
    this[kDatabase].detachResource(this)
  }
}

module.exports = { BaseKeyspace, FirnKeyspace }
