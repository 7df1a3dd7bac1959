'use strict'
// SPDX-License-Identifier: Apache-2.0
//
// An abstract-level database backed by Firn. The native code is in binding/.

const { AbstractLevel, AbstractSnapshot } = require('abstract-level')
const ModuleError = require('module-error')
const { mkdir } = require('fs/promises')
const { FirnIterator } = require('./iterator')

const kNative = Symbol('native')
const PLATFORM = `${process.platform}-${process.arch}`

function load () {
  try {
    return require(`./prebuilds/${PLATFORM}/firn.node`)
  } catch (cause) {
    throw new Error(`firn-level has no native module for ${PLATFORM}: run npm run build in a source checkout`, { cause })
  }
}

const native = load()

function checkLocation (location) {
  if (typeof location !== 'string' || location === '') {
    throw new TypeError("The first argument 'location' must be a non-empty string")
  }
}

function checkCounts (options) {
  for (const [name, value] of Object.entries(options)) {
    if (value !== undefined && !(Number.isSafeInteger(value) && value >= 0)) {
      throw new TypeError(`The option '${name}' must be a non-negative integer`)
    }
  }
}

function checkArchive (archive) {
  if (typeof archive !== 'string' || archive === '') {
    throw new TypeError('The archive must be a URL or a directory, as a non-empty string')
  }
}

// A misspelled or mistyped moment must not select the newest state.
function toMoment (moment) {
  if (Object.prototype.toString.call(moment) !== '[object Object]' ||
      Object.keys(moment).some(name => name !== 'time' && name !== 'sequence')) {
    throw new TypeError('A moment must be { time }, { sequence }, or {} for the newest state')
  }
  const time = moment.time instanceof Date ? moment.time.getTime() : moment.time
  checkCounts({ time, sequence: moment.sequence })
  return { time, sequence: moment.sequence }
}

function toCodec (compression) {
  try {
    native.checkOptions({ compression })
    return compression
  } catch {
    return compression === false ? 'none' : undefined
  }
}

// These options are as lenient as classic-level's: an unknown kind of value is ignored, and a size
// loses its fraction.
function fromClassicOptions (options) {
  const { compression, memoryBudgetBytes, writeBufferSize, backgroundThreads } = options
  const toNumber = value => ['number', 'bigint'].includes(typeof value) ? value : undefined
  const toSize = value => typeof value === 'number'
    ? BigInt.asUintN(64, BigInt(Number.isFinite(value) ? Math.trunc(value) : 0))
    : toNumber(value)
  return {
    ...options,
    compression: toCodec(compression),
    memoryBudgetBytes: toSize(memoryBudgetBytes),
    memtableBytes: options.memtableBytes ?? toSize(writeBufferSize),
    backgroundThreads: toNumber(backgroundThreads)
  }
}

function toNativeOptions (location, given) {
  const options = fromClassicOptions(given)
  const { archive, at } = options
  const needsArchive = native.checkOptions(options)
  if (needsArchive || archive !== undefined || at !== undefined) checkArchive(archive)
  // Only the reader of an archive uses these.
  options.cacheDirectory ??= location
  options.cacheBytes ??= options.localBytesMax
  if (at === undefined) return options
  if (options.reader) throw new TypeError("The options 'at' and 'reader' exclude each other")
  return { ...options, at: toMoment(at) }
}

class FirnLevel extends AbstractLevel {
  #location

  constructor (location, options) {
    checkLocation(location)
    super({
      encodings: { buffer: true, utf8: true },
      has: true,
      createIfMissing: true,
      errorIfExists: true,
      explicitSnapshots: true,
      getSync: true,
      additionalMethods: { approximateSize: true, compactRange: true }
    }, options)
    this.#location = location
    this[kNative] = new native.Database()
  }

  get location () {
    return this.#location
  }

  async _open (options) {
    const nativeOptions = toNativeOptions(this.#location, options)
    const writesFiles = !options.reader && !options.readOnly && !options.inMemory
    if (options.createIfMissing && writesFiles) await mkdir(this.#location, { recursive: true })
    return this[kNative].open(this.#location, nativeOptions)
  }

  async _close () {
    return this[kNative].close()
  }

  async _get (key, options) {
    return this[kNative].get(key, options.valueEncoding === 'utf8', options.snapshot?.[kNative])
  }

  _getSync (key, options) {
    return this[kNative].getSync(key, options.valueEncoding === 'utf8', options.snapshot?.[kNative])
  }

  async _getMany (keys, options) {
    return this[kNative].getMany(keys, options.valueEncoding === 'utf8', options.snapshot?.[kNative])
  }

  async _has (key, options) {
    return (await this._hasMany([key], options))[0]
  }

  async _hasMany (keys, options) {
    return this[kNative].hasMany(keys, options.snapshot?.[kNative])
  }

  async _put (key, value, options) {
    return this[kNative].put(key, value, options.sync)
  }

  async _del (key, options) {
    return this[kNative].del(key, options.sync)
  }

  async _batch (operations, options) {
    return this[kNative].write(operations, options.sync)
  }

  async _clear (options) {
    return this[kNative].clear(options, options.snapshot?.[kNative])
  }

  _iterator (options) {
    return new FirnIterator(this, options, this[kNative].scan(options, options.snapshot?.[kNative]))
  }

  _snapshot (options) {
    return new FirnSnapshot(options, this[kNative].snapshot())
  }

  // Estimates the bytes that the keys in [start, end) use on disk and in memory.
  async approximateSize (start, end, options) {
    return this.#rangeOperation('estimate', start, end, options)
  }

  // Compacts the range and its blob files, to reclaim space and speed up reads.
  async compactRange (start, end, options) {
    return this.#rangeOperation('compact', start, end, options)
  }

  async #rangeOperation (operation, start, end, options) {
    if (start === undefined || end === undefined) {
      throw new TypeError("The arguments 'start' and 'end' are required")
    }
    if (this.status === 'opening') {
      return this.deferAsync(() => this.#rangeOperation(operation, start, end, options))
    }
    this.#checkOpen()
    const encoding = this.keyEncoding(options?.keyEncoding)
    return this[kNative][operation](encoding.encode(start), encoding.encode(end))
  }

  // Starts or changes the background search for damage. A rate of 0 stops it.
  setScrub ({ bytesPerSecond, pause } = {}) {
    checkCounts({ bytesPerSecond, pause })
    this.#checkOpen()
    this[kNative].setScrub(bytesPerSecond, pause)
  }

  scrubStatus () {
    this.#checkOpen()
    return this[kNative].scrubStatus()
  }

  // In a reader, resolves once reads see every write that was acknowledged before this call.
  async catchUp ({ timeout = 30_000 } = {}) {
    checkCounts({ timeout })
    if (this.status === 'opening') return this.deferAsync(() => this.catchUp({ timeout }))
    this.#checkOpen()
    return this[kNative].catchUp(timeout)
  }

  readerStatus () {
    this.#checkOpen()
    return this[kNative].readerStatus()
  }

  // Resolves once a restore from the archive has every write that had resolved before this call.
  async syncArchive ({ timeout = 60_000 } = {}) {
    checkCounts({ timeout })
    if (this.status === 'opening') return this.deferAsync(() => this.syncArchive({ timeout }))
    this.#checkOpen()
    return this[kNative].syncArchive(timeout)
  }

  archiveStatus () {
    this.#checkOpen()
    return this[kNative].archiveStatus()
  }

  // Returns human-readable statistics for 'leveldb.stats' or any other name.
  getProperty (property) {
    if (typeof property !== 'string') {
      throw new TypeError("The first argument 'property' must be a string")
    }
    this.#checkOpen()
    return this[kNative].describe()
  }

  #checkOpen () {
    if (this.status !== 'open') {
      throw new ModuleError('Database is not open', { code: 'LEVEL_DATABASE_NOT_OPEN' })
    }
  }

  static async destroy (location) {
    checkLocation(location)
    return native.destroy(location)
  }

  static async listArchive (archive, options) {
    checkArchive(archive)
    return native.listArchive(archive, { ...options })
  }

  static async verifyArchive (archive, options) {
    checkArchive(archive)
    return native.verifyArchive(archive, { ...options })
  }

  static async restoreArchive (archive, location, moment = {}, options = {}) {
    checkArchive(archive)
    checkLocation(location)
    return native.restoreArchive(archive, location, toMoment(moment), fromClassicOptions(options))
  }
}

class FirnSnapshot extends AbstractSnapshot {
  constructor (options, snapshot) {
    super(options)
    this[kNative] = snapshot
  }

  async _close () {
    this[kNative].close()
  }
}

// The aliases match what users of level and classic-level import.
module.exports = { FirnLevel, ClassicLevel: FirnLevel, Level: FirnLevel }
